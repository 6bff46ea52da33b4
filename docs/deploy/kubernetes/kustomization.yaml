# Three servers. docs/deploy/README.md explains how to use this directory.

apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [quorate.yaml]
configMapGenerator:
  - name: quorate-scripts
    files: [before-stop.mjs]
images:
  - name: quorate
    newName: quorate
    newTag: latest
replicas:
  - name: quorate
    count: 3
