package folder

// This file lists the files that resonate keeps on disk. docs/formats.md describes the binary formats. STATE, CONFIG
// and RUNTIME are the XDG base directories: see docs/commands.md. "Quoted" means quoted as a Go string.

// In the folder, below StateDir (.resonate), which is never synced:
//
//	.gitignore  keeps git from adding these files, and from cleaning them without -x
//	marker      the folder ID, the node, and the device and inode of the root; identifies the folder and its node
//	generation  the number of the index's last commit; reveals that the folder or the state is an older copy
//	lock        locked with flock by the running daemon
//	control     the path of the running daemon's socket
//	state       the path of the node's state directory; reveals a command that has another XDG_STATE_HOME
//	expelled    a line for each removed node: this node, that one, and the time; outlasts a restore of the state
//	no-gitignore empty; the user has answered that .gitignore files do not count, where that is the default
//	ignore      a copy of that file of the state directory, for the folder's next node; so are rule-files,
//	            gitignore-files, ignored-paths, ignored-inodes and spared-names
//	tmp/        temporary files; on the folder's file system, so that they can be swapped in
//	history/    replaced and deleted versions, named PATH~TIME: plain files, differences between versions of a large
//	            file, and directories that were deleted as a whole
//	staged/     DEVICE/PATH: a complete upload with a temporary name, until the device renames it
//	patch/      notes of unfinished patches, and the versions that are being patched
//	before/ID/  for a command that may be rolled back: numbered copies, and "list", which describes them; only "over"
//	            once the command is kept or undone
//	shelf/      synced contents whose names this disk cannot store, each named by its hash
//	marked      the files that -mark-locked has made read-only: see marksPath
//	carried/    only in a carried folder: NODE/, its node's state directory
//	watch/      where the watcher raises its own events, to learn that all earlier ones have arrived

// In the node's state directory (Folder.State), STATE/resonate/NODE, beside the files that package statefile declares:
//
//	git-tracked/    a file for each work tree in which .gitignore files count: the paths in its index, separated
//	                by zero bytes
//	hook-NAME.log   what the hook's last run has printed, and the programs that it has left running
//	index.db        entries, records, block lists, and what each node is known to have seen
//	index.db.new    a copy that is about to replace it; a start removes it
//	index.db.parked what a large move has yet to commit, in place of memory; a start removes it
//	intents/        the log of swaps that are about to happen
//	audit/          hash-chained records of published and applied changes, their senders, and granted locks;
//	                index.N says where in audit.N each path occurs, and may be deleted
//	bases/          synced contents of small text files, for merges; at most 64 MiB; may be deleted while no daemon runs
//	history-totals  what each directory of the history held at the last stop; written without a sync, and may be deleted
//	settings.toml   the settings of the last daemon, which apply unless the folder has a configuration file
//	passes.toml     exists while passes and logins use the folder instead of a daemon; has the last pass's rule flags
//
// For the lock service:
//
//	locks/table     this node's lock table, its generation, and what this node has seen of the other voters' logs
//	locks/stamp-ID  an empty file whose inode and ctime reveal whether the state is a copy
//	locks/copy      the long-lived locks of a sole voter, or the whole table as it was handed over
//	locks/log-ID/   a voter's log (2 MiB at first, later up to about 10 MiB) and its last snapshot
//
// For an encrypted store:
//
//	store/rounds/   this node's records of the store, and its cache of segments
//
// For -http:
//
//	rest-token      the token that scripts must present
//	clients/NAME    a client's rights ("locks", "files" or "both"), a space, and the SHA-256 of its token
//	tls/            the certificate, cert.pem, and its key, key.pem
//
// For devices:
//
//	devices/NAME/login     as JSON: whether it may only read, when it was added, and its key or its password's SHA-256
//	devices/NAME/versions  a line for each change: a path (quoted), the hash of the content that the device has read or
//	                       written there, and whether an upload is unfinished

// Elsewhere:
//
//	CONFIG/resonate/NAME.toml              the settings of a daemon that is started with -config NAME
//	CONFIG/resonate/trusted_keys           keys that may connect, in OpenSSH's authorized_keys format
//	CONFIG/systemd/user/resonate@.service  written by "resonate service install"
//	RUNTIME/resonate/NODE.sock             the control socket; recreated if it is removed, as after a logout
//	STATE/resonate/forgotten/NAME          NAME.toml's mtime and folder when that was forgotten; it is then not listed
//	RUNTIME/resonate/carried/HASH.sock     the same for a carried folder; below STATE if there is no runtime directory
//	STATE/resonate/carried/HASH            a path at which a carried folder was, so that a missing disk is noticed
//	CONFIG/resonate/machine/settings.toml  the settings of the whole machine
//	STATE/resonate/machine/key             the machine's key; "system" names its system, and another has key-TAG
//	STATE/resonate/machine/device-key      the host key that devices see
//	STATE/resonate/machine/known.json      the other machines: their names, nodes and addresses, and which are removed
//	STATE/resonate/machine/host.*          the host's lock and socket, and its log if it runs without systemd
//	CONFIG/systemd/user/resonate.service   the host's unit, written by "resonate start"
//	STATE/resonate/machine/reach           the port that the host keeps; "listening" has its addresses while it runs
//	STATE/resonate/machine/browsers/ID     a browser that is signed in to the page: its key and its expiry, as JSON
//	STATE/resonate/offers.json             folders offered to and by paired machines; exists only while there are some
//	STATE/resonate/logs/NAME.log           the log of a daemon that the web page started without systemd
//	STATE/resonate/NODE/control.sock       the control socket if there is no runtime directory
