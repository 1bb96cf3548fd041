"""Drives LibreOffice Writer for TestLibreOffice. The argument is a directory for its profile.

Each line of the input is "open PATH", "new PATH", "save PATH" or "close PATH", and is answered with "done". A save
first adds the word "desktop" to the text.
"""

import os
import subprocess
import sys
import time
from typing import Any

import uno
from com.sun.star.connection import NoConnectException
from com.sun.star.lang import DisposedException

address = f"pipe,name=resonate-test-{os.getpid()};urp;"
office = subprocess.Popen(
    ["soffice", "--headless", "--norestore", "-env:UserInstallation=" + uno.systemPathToFileUrl(sys.argv[1]), "--accept=" + address],
    stdin=subprocess.DEVNULL,
    stdout=sys.stderr,
)


def connect() -> Any:
    local = uno.getComponentContext()
    resolver = local.ServiceManager.createInstanceWithContext("com.sun.star.bridge.UnoUrlResolver", local)
    while office.poll() is None:
        try:
            remote = resolver.resolve(f"uno:{address}StarOffice.ComponentContext")
            return remote.ServiceManager.createInstanceWithContext("com.sun.star.frame.Desktop", remote)
        except (NoConnectException, DisposedException):  # it starts again after it has made its profile
            time.sleep(0.1)
    sys.exit("LibreOffice has exited")


desktop, documents = connect(), {}
try:
    for line in sys.stdin:
        verb, path = line.rstrip("\n").split(" ", 1)
        if verb == "open":
            documents[path] = desktop.loadComponentFromURL(uno.systemPathToFileUrl(path), "_blank", 0, ())
        elif verb == "new":
            documents[path] = desktop.loadComponentFromURL("private:factory/swriter", "_blank", 0, ())
            documents[path].storeAsURL(uno.systemPathToFileUrl(path), ())
        elif verb == "save":
            text = documents[path].Text
            text.insertString(text.End, "desktop", False)
            documents[path].store()
        else:
            documents.pop(path).close(True)
        print("done", flush=True)
finally:
    for document in documents.values():
        document.close(True)
    try:
        desktop.terminate()
    except DisposedException:  # it has exited before it could answer
        pass
    office.wait()
