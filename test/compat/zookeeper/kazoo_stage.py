"""A plugin of pytest for kazoo.ts. It lets kazoo's harness start Quorate in place of ZooKeeper."""

import logging
import os
import socket
import subprocess
import time

from kazoo.testing.common import ManagedZooKeeper

# Some tests leave clients running. Their warnings would bury the report.
logging.getLogger().addHandler(logging.NullHandler())

PORTS = os.environ["SERVER_PORTS"].split(",")


def port_of(server):
    return int(PORTS[server.server_info.server_id - 1])


def run(server):
    if server.running:
        return
    directory = server.working_path
    settings = {
        "ID": f"server{server.server_info.server_id}",
        "LISTEN": server.address,
        "DATA": f"{directory}/data",
        "PEERS": ",".join(f"127.0.0.1:{port}" for port in PORTS),
        "EXPECT": "3",
        # The harness gives ZooKeeper this super user.
        "ZOOKEEPER_SUPER_DIGEST": "super:D/InIHSb7yEEbrWz8b9l71RjZJU=",
    }
    if server.jaas_config:
        settings["ZOOKEEPER_JAAS_FILE"] = f"{directory}/jaas.conf"
        with open(f"{directory}/jaas.conf", "w") as file:
            file.write(server.jaas_config)
    environment = {**os.environ, **{f"QUORATE_{name}": value for name, value in settings.items()}}
    with open(f"{directory}/zookeeper.log", "a") as log:
        command = [os.environ["NODE"], os.environ["PROGRAM"], "start", "--no-mdns"]
        server.process = subprocess.Popen(command, env=environment, stderr=log)
    server._running = True
    # Some tests give a server only 5 seconds from here, which is too little on a busy machine.
    while server.process.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex((server.host, server.client_port)) == 0:
                return
        time.sleep(0.05)


ManagedZooKeeper.run = run
ManagedZooKeeper.client_port = property(port_of)
