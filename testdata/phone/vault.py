"""Works on a KeePass database: "add FILE TITLE" adds an entry, and "list FILE" prints all titles."""

import os
import sys

import pykeepass

command, file, *titles = sys.argv[1:]
vault = (pykeepass.PyKeePass if os.path.exists(file) else pykeepass.create_database)(file, password="secret")
if command == "add":
    vault.add_entry(vault.root_group, titles[0], "user", "password")
    vault.save()
else:
    print(*(entry.title for entry in vault.entries))
