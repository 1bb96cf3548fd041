package statefile

// The node and its folder.
var (
	// Key is the node's SSH key. Package sshconn reads and writes it.
	Key = refused("key", Flushed, text, "restore it, or move it away to start as a new node")
	// Place has the folder's last path and a line feed, so that a missing marker is noticed.
	Place = rebuilt("place", Flushed, text)
	// Marker is a copy of the marker, for when git has cleaned that away.
	Marker = rebuilt("marker", Flushed, text)
	// Removed exists from "service uninstall" until the user syncs the folder again.
	Removed = rebuilt("removed", Flushed, empty)
	// Former has the nodes that the folder's marker has named before: an ID on each line.
	Former = rebuilt("former", Flushed, text)
	// Systems has the tag and the quoted host name of each system on which the node has run, to recognise a clone.
	Systems = rebuilt("systems", Flushed, text)
	// Split has the clone.Reason for which the next start makes a new node with this state.
	Split = rebuilt("split", Flushed, text)
	// OriginalKey is, in a clone, the key of the node that it was copied from, until a member has admitted this one.
	OriginalKey = rebuilt("original-key", Flushed, text)
	// Stamp has the stamp up to which stamps were reserved, and the last one issued. Package catalog keeps it open.
	Stamp = rebuilt("stamp", Overwritten, raw)
	// StoreAccess has the address of an encrypted store, its S3 keys, its data key and its public key.
	StoreAccess = refused("store/access", Flushed, jsonValue, "to write the store's keys again: resonate store join ADDRESS")
	// HookDone has a hook's last success: the hash of what was synced, its path and its command, separated by zero
	// bytes. It is empty from the start of a run until a success.
	HookDone = rebuilt("hook-*.done", Flushed, text)
	// Hooks has this machine's hooks, sorted by name: name, path, command and timeout_seconds.
	Hooks = refused("hooks.json", Flushed, jsonValue, "remove that file, and add the hooks again")
	// HTTPKeys has a line with .resonate of the folder that -http-keys named last. The tokens are there.
	HTTPKeys = refused("http-keys", Flushed, text, "start the folder with -http again")
)

const (
	removeLine  = "remove that line"
	removeRules = "check that no rule file is missing, and remove that file"
	ruleLine    = "%q %d %d %q %t %t\n"
)

// What this machine leaves out. Without these files it would send what the user has kept private.
var (
	// Ignore has this machine's own ignore patterns. While it is not valid text, everything is ignored.
	Ignore = rebuilt("ignore", Flushed, text)
	// IgnoreFirst exists once the own patterns have the exceptions for what an earlier release has synced.
	IgnoreFirst = rebuilt("ignore-first", Flushed, empty)
	// TakenPatterns has, in a disposable node, the ignore patterns from the node that logs in.
	TakenPatterns = rebuilt("taken-patterns", Flushed, text)
	// TopRules is a copy of the top rule file, with its mode, for when git has cleaned that away.
	TopRules = rebuilt("top-rules", Flushed, text)
	// RuleFiles has the last known state of each rule file: its directory with inode and creation time, the patterns,
	// whether they outlast the file, and whether the directory has that path.
	RuleFiles = refused("rule-files", Flushed, ruleLine, removeRules)
	// GitignoreFiles has the same for each included .gitignore.
	GitignoreFiles = refused("gitignore-files", Flushed, ruleLine, removeRules)
	// IgnoredPaths has the outermost ignored paths: the path, whether it is a directory, its parent's inode and
	// creation time, and whether it stays ignored without a pattern.
	IgnoredPaths = refused("ignored-paths", Flushed, "%q %t %d %d %t\n", removeLine)
	// IgnoredInodes has what stays ignored if it is renamed: its last path, its inode, its creation time or else a
	// file's mtime, and how many scans have missed it.
	IgnoredInodes = refused("ignored-inodes", Flushed, "%q %d %d %d\n", removeLine)
	// SparedNames has what an earlier release has synced, and a pattern would ignore now: the name, the pattern, and
	// whether that is one of the own. It exists once they are recorded.
	SparedNames = refused("spared-names", Flushed, "%q %q %t\n", removeLine)
	// BindMounts has the path of each, the synced directory's inode, and whether that is the mounted one.
	BindMounts = refused("bind-mounts", Flushed, "%q %d %t\n", removeLine)
	// Selection has the directories that this machine keeps: a word and a quoted path on each line.
	Selection = refused("selection", Flushed, text, "remove that file to keep all directories")
	// SelectionMoves has both names of each rename made here that unselected directories have yet to follow.
	SelectionMoves = rebuilt("selection-moves", Flushed, "%q %q\n")
	// Pinned has the paths that a lazy node always keeps on its disk.
	Pinned = rebuilt("pinned", Flushed, "%q\n")
)

// The peers.
var (
	// Members has the signed statements that define the cluster's members. Package members reads and writes it.
	Members = refused("members", Flushed, raw, "restore the file from a backup, or move it away and join again")
	// Invitation has, until the last code is used or cancelled, the SHA-256 of its secret and its expiry.
	Invitation = rebuilt("invitation", Flushed, raw)
	// Joining (0.7) has the node ID of the inviter or the store, from a join until the folder's versions have replaced
	// those that the node has brought.
	Joining = rebuilt("joining", Flushed, raw)
	// Reach says whether to listen beyond this machine, on which port, the addresses by which this node joined, and the
	// nodes that it met there. The directory of the machine has one too, with the host's port.
	Reach = rebuilt("reach", Flushed, text)
	// Accepted has "met" lines as in Reach for the new nodes that the user has accepted, until the node has read them.
	Accepted = rebuilt("accepted", Flushed, text)
	// Logins has -via and -disposable for each address, and the ssh agent and PATH of the user's shell.
	Logins = refused("logins", Flushed, jsonValue, "remove it, and give -via and -disposable again")
	// Loopback has the machine, the addresses and the control socket by which the user's other daemons find this one.
	Loopback = rebuilt("loopback", Flushed, text)
	// Remote has the members that were on other machines when they were last connected: an ID on each line.
	Remote = rebuilt("remote", Flushed, text)
	// Seen has a line for each member and each dialled address, with the time at which it was last connected.
	Seen = rebuilt("seen", Flushed, "%s %s\n")
	// Outdated (0.8) has the ID of each peer that was refused for its age, and the text of the refusal.
	Outdated = rebuilt("outdated", Flushed, "%s %q\n")
	// Paused has the start and the end of a pause. While it is damaged, the pause has no end.
	Paused = rebuilt("paused", Flushed, text)
	// Shown has "up to " and the last stamp of this node that another may know. It exists only between sessions.
	Shown = rebuilt("shown", Flushed, text)
	// Undelivered has the stamp up to which this node's files are on another disk, and for each exception its stamp and
	// the 64-bit FNV-1a hash of its path. All are big-endian.
	Undelivered = rebuilt("undelivered", Overwritten, checksummed)
	// Lifetimes has, for each path that this node has changed again since a peer last had its tree: the same hash, the
	// stamps of its first version (0 if a peer had the path) and of its last, and a byte that is 1 for a deletion.
	Lifetimes = rebuilt("lifetimes", Overwritten, checksummed)
	// Holders has the IDs of the members that have had a session with this node, one after the other.
	Holders = rebuilt("holders", Overwritten, raw)
	// Lost has each change of the list of "resonate lost": path, hash of the entry, size and state. It is appended to.
	Lost = rebuilt("lost", Overwritten, "%q %x %d %q\n")
)

// Changes that are under way, and the guards.
var (
	// Waiting has the versions that wait for open files: see package postponed.
	Waiting = rebuilt("waiting", Flushed, message)
	// Editors has the files that have changed under a program: see package editors. It is also appended to.
	Editors = rebuilt("editors", Replaced, message)
	// Displaced has the replaced files that may be open: see package inuse.
	Displaced = rebuilt("displaced", Replaced, message)
	// Checkpoints has what is known of each database and its logs, by the hash of its path: see package checkpoint.
	Checkpoints = rebuilt("checkpoints/*", Overwritten, jsonValue)
	// Splits has what renames have left under two names: whether that is still to be seen, the name before the rename,
	// the two names, and the paths of their notes.
	Splits = rebuilt("splits", Flushed, "%t %q %q %q %q %q\n")
	// Returned has the removed names that changes have brought back: field 1 is repeated, with the last notice of each.
	Returned = rebuilt("returned", Flushed, message)
	// Batches has the ID, kind and path of each lock whose changes are published together. A power loss ends them.
	Batches = rebuilt("batches", Overwritten, "%x %d %q\n")
	// HeldLocks has each long lock that outlives the daemon, with the names that it has and had: see package userlocks.
	HeldLocks = rebuilt("held-locks/*", Overwritten, text)
	// Puts has a file for each unanswered request of a script, with the hash and the path of each content.
	Puts = rebuilt("puts/*", Overwritten, "%s %q\n")
	// Burst has what bursts have done: stage, time, whether it is a deletion, content and path. It is also appended to.
	Burst = rebuilt("burst", Flushed, "%d %d %t %x %q\n")
	// Withdrawn has the paths whose deletions were a part of the folder's removal, until the next scan.
	Withdrawn = rebuilt("withdrawn", Flushed, "%q\n")
	// Capacity (0.7) has, in decimal, the bytes of the folder's file system when a scan last found the folder complete.
	Capacity = rebuilt("capacity", Flushed, text)
	// Pool (0.8) has the folder's directories on the disks of mergerfs then, each with its creation time, separated by
	// zero bytes.
	Pool = rebuilt("pool", Flushed, text)
	// HistoryClock has the jumps of the clock, which do not age the history.
	HistoryClock = rebuilt("history-clock", Flushed, jsonValue)
	// HistoryCached has spans of time, in microseconds since 1970, whose versions are cache. It is also appended to.
	HistoryCached = rebuilt("history-cached", Flushed, "%d %d\n")
	// HistoryModes has the attributes of replaced and deleted versions. It is appended to, and becomes OldHistoryModes.
	HistoryModes    = rebuilt("history-modes", Overwritten, text)
	OldHistoryModes = rebuilt("history-modes.old", Overwritten, text)
	// GitIndex has, by the hash of an index's path, the content hash of its synced version and the digest of what that
	// stages. GitIndexNames has the names of its files, each ended by a zero byte.
	GitIndex      = rebuilt("git/*", Overwritten, raw)
	GitIndexNames = rebuilt("git/*-names", Overwritten, text)
	// GitShared has, for a peer, the vector of the changes of refs and indexes that it is known to have.
	GitShared = rebuilt("git/shared-*", Overwritten, raw)
	// GitHidden has the packed values of refs that may yet need a conflict copy.
	GitHidden = rebuilt("git/hidden", Flushed, jsonValue)
)

// The mount. Packages fence and fusefs read and write these files.
var (
	// Fences has the paths that programs have changed under flock or fcntl.
	Fences = rebuilt("fences", Flushed, "%s %q %q %d %d\n")
	// Inodes has the inode numbers and ctimes that a mount with -lazy shows.
	Inodes = rebuilt("inodes", Flushed, raw)
	// MountLockers (0.4) has a line for each process that holds locks, with its ID and the mount's device.
	MountLockers = rebuilt("mount-lockers", Replaced, text)
)

// Listening is in the directory of the machine, not of a node. It has the host's addresses, in the form of Loopback.
var Listening = &File{Name: "listening", Writing: Flushed, Format: text}
