apiVersion: v2
name: quorate
description: A Raft cluster that assembles and heals itself, for clients of etcd and ZooKeeper too
type: application
version: 0.4.0
appVersion: 0.4.0
# Providers add a suffix to the version, which only a range with "-0" accepts.
kubeVersion: '>=1.25.0-0'
