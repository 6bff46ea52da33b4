#!/bin/sh
# Runs a command beside a new Kubernetes with one node: etcd, the API server, the controllers, the
# scheduler, CoreDNS, containerd and a kubelet. It needs sandbox.sh, whose end stops all of them.
# There is no kube-proxy, so only headless Services work.
#
# Usage: sh test/containers/sandbox.sh sh test/containers/kubernetes.sh DIRECTORY IMAGE COMMAND ...
#   DIRECTORY  takes the data and the logs
#   IMAGE      an archive, which the node loads
set -eu

# Outside of the sandbox, the kubelet would change the settings of the machine's kernel.
[ $PPID = 1 ] && mountpoint --quiet /proc/sys/kernel/panic ||
  { echo "$0 must be started by sandbox.sh" >&2 && exit 2; }
directory=$1 image=$2
shift 2

# Without kube-proxy, the API server and DNS must listen at the addresses of their Services.
api=10.96.0.1 dns=10.96.0.10 node=10.97.0.1 pods=10.98.0.0/24
export KUBECONFIG="$directory/kubeconfig" KUBECACHEDIR="$directory/cache"

# start NAME COMMAND ...
start() {
  log=$1.log
  shift
  "$@" >"$log" 2>&1 &
}

# await NAME COMMAND ...: waits until the command succeeds, or shows the log with this name.
await() {
  log=$1.log
  shift
  timeout 300 sh -c 'until "$@" >/dev/null 2>&1; do sleep 1; done' - "$@" ||
    { tail -n 30 "$log" && echo "no success within five minutes: $*" && exit 1; } >&2
}

start_control_plane() {
  start etcd etcd --data-dir etcd --unsafe-no-fsync
  openssl genrsa -out accounts.key 2048
  echo token,admin,1,system:masters >tokens.csv
  start api kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certificates \
    --bind-address $api --advertise-address $api --secure-port 443 \
    --service-cluster-ip-range $api/16 --service-account-issuer https://kubernetes.default.svc \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
    --token-auth-file tokens.csv --authorization-mode RBAC \
    --kubelet-preferred-address-types InternalIP
  kubectl config set-cluster own --server https://$api --insecure-skip-tls-verify
  kubectl config set-credentials admin --token token
  kubectl config set-context own --cluster own --user admin
  kubectl config use-context own
  await api kubectl get --raw /readyz
  start controllers kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false \
    --secure-port 0 --root-ca-file certificates/apiserver.crt --flex-volume-plugin-dir /run/plugins
  start scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0
}

# The command resolves the names of pods as a pod does.
start_dns() {
  cat >Corefile <<END
. {
  bind $dns
  kubernetes cluster.local {
    kubeconfig $KUBECONFIG
  }
}
END
  start dns coredns
  printf 'nameserver %s\nsearch cluster.local\n' $dns >resolv.conf
  mount --bind resolv.conf "$(realpath /etc/resolv.conf)"
}

start_containerd() {
  mkdir network
  cat >network/pods.conflist <<END
{ "cniVersion": "0.4.0", "name": "pods", "plugins": [{ "type": "bridge", "isDefaultGateway": true,
  "ipam": { "type": "host-local", "subnet": "$pods" } }] }
END
  cat >containerd.toml <<END
version = 2
root = "$directory/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:latest"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$directory/network" }
END
  # Without these hierarchies, containers stay within the limits of the caller. The kubelet does
  # not start without them, so containerd has a mount namespace of its own.
  start containerd unshare --mount --propagation unchanged sh -c \
    'umount --quiet /sys/fs/cgroup/memory /sys/fs/cgroup/cpu; containerd --config containerd.toml'
  await containerd ctr version
  pause_image | ctr --namespace k8s.io images import -
  ctr --namespace k8s.io images import "$image"
}

# Prints the archive of the image that holds the namespaces of each pod.
pause_image() {
  tar --create --dereference --file layer.tar --directory /usr/bin catatonit
  cat >config.json <<END
{ "os": "linux", "architecture": "$(dpkg --print-architecture)",
  "config": { "Entrypoint": ["/catatonit", "-P"] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -c -64)"] } }
END
  echo '[{ "Config": "config.json", "RepoTags": ["localhost/pause:latest"],
    "Layers": ["layer.tar"] }]' >manifest.json
  tar --create layer.tar config.json manifest.json
}

# It creates no control groups, and does not evict pods or images if the machine's disk is full.
start_kubelet() {
  cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [$dns]
clusterDomain: cluster.local
resolvConf: ''
volumePluginDir: /run/plugins
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
oomScoreAdj: 0
localStorageCapacityIsolation: false
makeIPTablesUtilChains: false
evictionHard: { memory.available: 100Mi }
imageGCHighThresholdPercent: 100
END
  start kubelet kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip $node
  await kubelet kubectl wait --for condition=Ready --timeout 10s node/node
}

hostname node
for address in $api $dns $node; do ip address add "$address/32" dev lo; done
(
  cd "$directory"
  start_control_plane
  start_dns
  start_containerd
  start_kubelet
) >/dev/null
exec "$@"
