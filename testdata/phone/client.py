"""Runs SFTP commands with paramiko: PORT PASSWORD COMMAND..."""

import sys

import paramiko

words = iter(sys.argv[1:])
with paramiko.SSHClient() as client:
    client.load_host_keys("known_hosts")
    client.connect("server", int(next(words)), "phone", next(words), allow_agent=False, look_for_keys=False)
    sftp = client.open_sftp()
    for command in words:
        if command in ("get", "put", "rename"):
            getattr(sftp, command)(next(words), next(words))
        else:
            {"rm": sftp.remove, "mkdir": sftp.mkdir}[command](next(words))
