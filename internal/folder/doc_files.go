package folder

// This file lists what resonate keeps on disk, beside the small files that package statefile declares. STATE, CONFIG
// and RUNTIME are the XDG base directories: see docs/commands.md.

// In the folder, below StateDir (.resonate), which is never synced:
//
//	.gitignore  keeps git from adding these files, and from cleaning them without -x
//	lock        locked with flock by the running daemon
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
//	carried/    only in a carried folder: NODE/, its node's state directory
//	watch/      where the watcher raises its own events, to learn that all earlier ones have arrived

// In the node's state directory (Folder.State), STATE/resonate/NODE:
//
//	index.db        entries, records, block lists, and what each node is known to have seen
//	index.db.new    a copy that is about to replace it; a start removes it
//	index.db.parked what a large move has yet to commit, in place of memory; a start removes it
//	intents/        the log of swaps that are about to happen
//	audit/          hash-chained records of published and applied changes, their senders, and granted locks;
//	                index.N says where in audit.N each path occurs, and may be deleted
//	bases/          synced contents of small text files, for merges; at most 64 MiB; may be deleted while no daemon runs
//	locks/stamp-ID  an empty file whose inode and ctime reveal whether the state is a copy
//	locks/log-ID/   a voter's log (2 MiB at first, later up to about 10 MiB) and its last snapshot
//	store/rounds/packs/ the blocks of the store's packs that are being applied; a start removes it

// Elsewhere:
//
//	CONFIG/resonate/NAME.toml              the settings of a daemon that is started with -config NAME
//	CONFIG/resonate/trusted_keys           keys that may connect, in OpenSSH's authorized_keys format
//	CONFIG/systemd/user/resonate@.service  written by "resonate service install"
//	RUNTIME/resonate/NODE.sock             the control socket; recreated if it is removed, as after a logout
//	RUNTIME/resonate/carried/HASH.sock     the same for a carried folder; below STATE if there is no runtime directory
//	CONFIG/resonate/machine/settings.toml  the settings of the whole machine
//	STATE/resonate/machine/host.*          the host's lock and socket, and its log if it runs without systemd
//	CONFIG/systemd/user/resonate.service   the host's unit, written by "resonate start"
//	STATE/resonate/logs/NAME.log           the log of a daemon that the web page started without systemd
//	STATE/resonate/NODE/control.sock       the control socket if there is no runtime directory
