"""Runs a PostgreSQL for the example, with its data and its socket in an empty directory. Usage: database.py DIRECTORY

It opens no TCP port, and only the directory's owner can connect.
"""

import os
import pwd
import shutil
import subprocess
import sys
from pathlib import Path


def find_programs() -> Path:
    # Debian and Ubuntu keep the server's programs off the PATH.
    initdb = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    if initdb is None:
        sys.exit("The example needs PostgreSQL's server. Install it, as with: apt-get install postgresql")
    return Path(initdb).resolve().parent


def main(directory: Path) -> None:
    programs = find_programs()
    directory.chmod(0o700)
    if os.geteuid() == 0:  # PostgreSQL does not run as root
        nobody = pwd.getpwnam("nobody")
        os.chown(directory, nobody.pw_uid, nobody.pw_gid)
        os.setgroups([])
        os.setgid(nobody.pw_gid)
        os.setuid(nobody.pw_uid)

    os.chdir(directory)
    options = ["--username=postgres", "--auth=trust", "--encoding=UTF8", "--locale=C", "--no-sync"]
    subprocess.run([programs / "initdb", "data", *options], check=True, stdout=subprocess.DEVNULL)
    os.execl(programs / "postgres", programs / "postgres", "-D", "data", "-k", directory, "-c", "listen_addresses=")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
