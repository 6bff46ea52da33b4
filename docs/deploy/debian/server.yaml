# Settings of the server on this machine. They are explained in
# /usr/share/doc/quorate/docs/reference/configuration.md.

data: /var/lib/quorate

# Give each server its own name.
id: server1

# Without these settings, the server creates a cluster of its own, for this machine only.
# listen: 0.0.0.0:5555
# expect: 3
# peers: [host1, host2, host3]
# Without this one, a server that creates a cluster alone makes its secret.
# secret-file: /etc/quorate/secret.key
