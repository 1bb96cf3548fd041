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

// In the node's state directory (Folder.State), STATE/resonate/NODE:
//
//	key             the node's SSH key
//	place           the folder's last path, so that a missing marker is noticed
//	marker          a copy of the marker, for when git has cleaned that away
//	top-rules       a copy of the top rule file, for the same case
//	removed         exists from "service uninstall" until the user syncs the folder again
//	former          the nodes that the directory has had before this one: an ID on each line
//	invitation      until the last code is used or cancelled: the SHA-256 of its secret, and its expiry in milliseconds
//	ignore          this machine's own ignore patterns
//	rule-files      the last known patterns of each rule file, a line each: its directory (quoted) with inode and creation
//	                time, the patterns (quoted), whether they outlast the file, and whether the directory has that path
//	gitignore-files the same for each included .gitignore
//	git-tracked/    a file for each work tree in which those count: the paths in its index, separated by zero bytes
//	ignored-paths   the outermost ignored paths, a line each: the path (quoted), whether it is a directory, its parent's
//	                inode and creation time, and whether it stays ignored without a pattern
//	ignored-inodes  what stays ignored if it is renamed, a line each: its last path (quoted), its inode, its creation
//	                time or else a file's mtime, and how many scans have missed it
//	ignore-first    empty; exists once the own patterns have the exceptions for what an earlier release has synced
//	spared-names    what an earlier release has synced, and a pattern would ignore now, a line each: the name and the
//	                pattern (quoted), and whether that is one of the own; exists once they are recorded
//	bind-mounts     a line each: its path (quoted), the synced directory's inode, and whether that is the mounted one
//	selection       the directories that this machine keeps: a word and a quoted path on each line
//	selection-moves the renames made here that unselected directories have yet to follow: both names, quoted
//	history-modes   on a disk without modes: the attributes of the versions in the history; also history-modes.old
//	members         the signed statements that define the cluster's members
//	reach           whether to listen beyond this machine, the addresses by which this node joined, and the nodes that
//	                it met there and through SSH logins
//	logins          as JSON: -via and -disposable for each address, and the ssh agent and PATH of the user's shell
//	hooks.json      this machine's hooks, sorted by name: name, path, command and timeout_seconds
//	hook-NAME.done  the hook's last success: the hash of what was synced, its path and its command, separated by zero
//	                bytes; empty from the start of a run until a success
//	taken-patterns  in a disposable node: the ignore patterns that it has from the node that logs in
//	systems         the tags and host names of the systems on which the node has run, by which a clone is recognised
//	split           why the next start makes a new node with this state; exists only until then
//	original-key    in a clone: the key of the node that it was copied from, until a member has admitted this one
//	accepted        the new nodes that the user has accepted at known addresses; exists until the node has read it
//	loopback        the machine (name, boot, network) and addresses by which the user's other daemons there find this
//	                one, and its control socket; exists only while the daemon runs
//	remote          the members that were on other machines when they were last connected, for discovery
//	seen            when each member, and each dialled address, was last connected
//	index.db        entries, records, block lists, and what each node is known to have seen
//	index.db.new    a copy that is about to replace it; a start removes it
//	index.db.parked what a large move has yet to commit, in place of memory; a start removes it
//	intents/        the log of swaps that are about to happen
//	stamp           the last stamp issued; written without a sync
//	audit/          hash-chained records of published and applied changes, their senders, and granted locks;
//	                index.N says where in audit.N each path occurs, and may be deleted
//	bases/          synced contents of small text files, for merges; at most 64 MiB; may be deleted while no daemon runs
//	git/            for each git index, named by the hash of its path: the content hash of the synced version, and the
//	                digest of what that stages; HASH-names: the names of its files; shared-NODE: the vector of the
//	                changes of refs and indexes that a peer is known to have; written without a sync, and may be deleted.
//	                But hidden lists, as JSON, the packed values of refs that may yet need a conflict copy
//	history-totals  what each directory of the history held at the last stop; written without a sync, and may be deleted
//	history-clock   jumps of the clock, which do not age the history
//	settings.toml   the settings of the last daemon, which apply unless the folder has a configuration file
//	passes.toml     exists while passes and logins use the folder instead of a daemon; has the last pass's rule flags
//	withdrawn       the paths whose deletions were a part of the folder's removal, quoted; until the next scan
//	paused          the start and end of a pause; exists only during one
//	batches         the locks of running commands whose changes are published together: one line "ID KIND PATH" each;
//	                KIND is 1 for a path, and 2 for a directory with its contents
//	held-locks/     a file for each long lock that outlives the daemon, with the names that it has and had
//	splits          what renames have left under two names, a line each: whether that is still to be seen; then, quoted,
//	                the name before the rename, the two names, and the paths of their notes
//	returned        the removed names that changes have brought back: a message whose field 1 is repeated, a notice each
//	puts/           a file for each unanswered request of a script: one line "HASH PATH" for each content, PATH quoted
//	fences          the paths that programs have changed under flock or fcntl in the mount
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
//	store/access    its address, the S3 keys, its data key and its public key, as JSON; never the recovery phrase
//	store/rounds/   this node's records of the store, and its cache of segments
//
// For -http:
//
//	rest-token      the token that scripts must present
//	clients/NAME    a client's rights ("locks", "files" or "both"), a space, and the SHA-256 of its token
//	tls/            the certificate, cert.pem, and its key, key.pem
//	http-keys       where those three are instead: .resonate of the folder that -http-keys named last
//
// For devices:
//
//	devices/NAME/login     as JSON: whether it may only read, when it was added, and its key or its password's SHA-256
//	devices/NAME/versions  a line for each change: a path (quoted), the hash of the content that the device has read or
//	                       written there, and whether an upload is unfinished
//
// While a content cannot be fetched:
//
//	lost            a line for each change of the list of "resonate lost": path, hash of the entry, size and state
//
// For -lazy:
//
//	pinned          the paths that are always kept on this disk: one a line, quoted
//	history-cached  which versions in the history count as cache
//	inodes          the inode numbers and ctimes that the mount shows
//	mount-lockers   the processes that hold locks in the mount: a line for each, with its ID and the mount's device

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
