package statefile

// The node and its folder.
var (
	// Key is the node's SSH key. Package sshconn reads and writes it.
	Key = refused("key", Flushed, text, restoreKey)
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
	// Settings has the settings of the last daemon, in the syntax of a configuration file.
	Settings = refused("settings.toml", Flushed, text, removeFlags)
	// Passes exists while passes and logins use the folder instead of a daemon. It has the last pass's rule flags.
	Passes = refused("passes.toml", Flushed, text, removeFlags)
	// HookLog has what a hook's last run has printed, and the programs that it has left running.
	HookLog = rebuilt("hook-*.log", Overwritten, text)
)

const (
	removeLine  = "remove that line"
	removeRules = "check that no rule file is missing, and remove that file"
	removeFlags = "correct or remove that file, which has the flags of an earlier run"
	removeToken = "remove it to get a new token"
	removeTLS   = "remove that directory to get a new certificate"
	restoreKey  = "restore it, or move it away to start as a new node"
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
	// GitTracked has, by the SHA-256 of a work tree's path, the paths in its index, separated by zero bytes.
	GitTracked = rebuilt("git-tracked/*", Flushed, text)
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
	// HistoryTotals has what each directory of the history held at the last stop, as a message.
	HistoryTotals = rebuilt("history-totals", Overwritten, checksummed)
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

// The lock service. Package quorum reads and writes these files.
var (
	// LockTable has this node's lock table, its generation, and what this node has seen of the other voters' logs.
	LockTable = refused("locks/table", Flushed, raw, "move it away, and this node rejoins the other nodes' table")
	// LockCopy has the long-lived locks of a sole voter, or the whole table as it was handed over.
	LockCopy = rebuilt("locks/copy", Flushed, raw)
)

// What -http accepts. Package control reads and writes these files.
var (
	// RESTToken has the token that scripts must present.
	RESTToken = refused("rest-token", Flushed, text, removeToken)
	// Clients has a client's rights, a space, and the SHA-256 of its token. It is flushed, and never rewritten.
	Clients = refused("clients/*", Overwritten, text, "revoke the client, and add it again")
	// Certificate and its key are PEM. They appear together, by a rename of their directory.
	Certificate    = refused("tls/cert.pem", Replaced, text, removeTLS)
	CertificateKey = refused("tls/key.pem", Replaced, text, removeTLS)
)

// A device.
var (
	// DeviceLogin says whether it may only read, when it was added, and has its key or its password's SHA-256. While it
	// is damaged, the device cannot log in.
	DeviceLogin = rebuilt("login", Flushed, jsonValue).in(InDevice).watch()
	// LimitedLogin takes its place if the login has a directory or an end, which earlier releases would ignore.
	LimitedLogin = rebuilt("limited-login", Flushed, jsonValue).in(InDevice).watch()
	// DeviceVersions has a line for each change of what the device has to do with a path. It is also appended to.
	DeviceVersions = rebuilt("versions", Flushed, "%q %x %t %t %d %o %d %t %q %t\n").in(InDevice)
)

// What this node keeps of an encrypted store. The copies of its objects are verified when they are read.
var (
	// StoreRecord has the highest head of each writer, and which writers were removed.
	StoreRecord = refused("record", Flushed, jsonValue, "if it is damaged, delete it").in(InRounds)
	// LoosePacks has, for each pack that this node's head does not offer, its stored size and its block list.
	LoosePacks = rebuilt("loose/*", Flushed, raw).in(InRounds)
	// Evicted has the keys of the evicted blocks. Without it, their versions only stay longer.
	Evicted = rebuilt("evicted", Flushed, raw).in(InRounds)
	// StoreHead is a copy of this node's last head, and Segments has copies of the segments of all heads.
	StoreHead = rebuilt("head", Overwritten, raw).in(InRounds)
	Segments  = rebuilt("segments/*", Overwritten, raw).in(InRounds)
	// SoundPacks says when each suspected pack was found intact. It spares the next pass the same downloads.
	SoundPacks = rebuilt("sound", Overwritten, jsonValue).in(InRounds)
	// StoreWarned has the last warning that has refused the store's removal.
	StoreWarned = rebuilt("warned", Overwritten, text).in(InRounds)
)

// The machine. Package sshconn reads and writes the keys.
var (
	// MachineKey belongs to the system whose tag is in System. Any other has a SystemKey, by its tag.
	MachineKey = refused("key", Flushed, text, restoreKey).in(InMachine)
	SystemKey  = refused("key-*", Flushed, text, restoreKey).in(InMachine)
	System     = rebuilt("system", Flushed, text).in(InMachine)
	// DeviceKey is the host key that devices see.
	DeviceKey = refused("device-key", Flushed, text, "restore it, or move it away to get a new one").in(InMachine)
	// Known has the other machines: their names, nodes and addresses, and which are removed. It may be empty.
	Known = refused("known.json", Flushed, jsonValue,
		"remove it, and repeat any resonate machines rename, address or remove").in(InMachine).watch()
	// Listening has the host's addresses while it runs, in the form of Loopback.
	Listening = rebuilt("listening", Flushed, text).in(InMachine).watch()
	// Router has the ID of the only router that may open a port.
	Router = rebuilt("router", Flushed, text).in(InMachine)
	// Public has the public addresses, and the last request to the router.
	Public = rebuilt("public.json", Flushed, jsonValue).in(InMachine).watch()
	// Browsers has the key and the expiry of each sign-in to the page. While one is damaged, its browser is signed out.
	Browsers = rebuilt("browsers/*", Flushed, jsonValue).in(InMachine)
	// MetricsToken is as RESTToken, for the metrics of all folders.
	MetricsToken = refused("metrics-token", Flushed, text, removeToken).in(InMachine)

	// Offers has the folders that are offered to and by paired machines. It exists only while there are some.
	Offers = refused("offers.json", Flushed, jsonValue, "remove it, and offer the folders again").in(InStates).watch()
	// Forgotten has a configuration file's mtime and folder when that was forgotten. The folder is then not listed.
	Forgotten = rebuilt("forgotten/*", Overwritten, text).in(InStates)
	// Carried has, by its hash, a path at which a carried folder was, so that a missing disk is noticed.
	Carried = rebuilt("carried/*", Flushed, text).in(InStates)
)

// In the folder. Other programs write there too, so these files are written through package safefs, which follows no
// symlink. Their names are its paths.
var (
	// FolderMarker has the folder's ID, its node, and the device, inode and creation time of its root.
	FolderMarker = refused(".resonate/marker", Flushed, text,
		"to start as a new node, remove that file and use -fresh").in(InFolder)
	// Generation has the number of the index's last commit. It reveals that the folder or the state is an older copy.
	Generation = rebuilt(".resonate/generation", Overwritten, text).in(InFolder)
	// Control has the path of the running daemon's socket.
	Control = rebuilt(".resonate/control", Flushed, text).in(InFolder)
	// StateNote has the path of the node's state directory. It reveals a command that has another XDG_STATE_HOME.
	StateNote = rebuilt(".resonate/state", Flushed, text).in(InFolder)
	// Expelled has this node, a removed one, and the time in seconds since 1970. It outlasts a restore of the state.
	Expelled = rebuilt(".resonate/expelled", Flushed, "%s %s %d\n").in(InFolder)
	// Marked has the files that -mark-locked has made read-only: see folder.MarkFile. It is also appended to.
	Marked = rebuilt(".resonate/marked", Flushed, text).in(InFolder)
	// HistoryFormat shows that the names in the history need no migration.
	HistoryFormat = rebuilt(".resonate/history-format", Overwritten, text).in(InFolder)
	// NoGitignore exists once the user has answered that .gitignore files do not count, where that is the default.
	NoGitignore = rebuilt(".resonate/no-gitignore", Overwritten, empty).in(InFolder)
)
