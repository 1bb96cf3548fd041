package control

import (
	"cmp"
	"time"
)

// Status is a snapshot of one node, as "resonate status -json" prints it.
type Status struct {
	Version string    `json:"version"` // of the program
	Node    string    `json:"node"`    // short ID, as in the names of conflict copies
	NodeID  string    `json:"node_id"` // full ID: the fingerprint of the node's key
	Started time.Time `json:"started"`
	PID     int       `json:"pid"`
	Folder  Folder    `json:"folder"`
	Listen  string    `json:"listen"`            // HOST:PORT, with the actual port
	Machine string    `json:"machine,omitempty"` // this machine's name
	// SharedPort is set if the node is reached at the host's port. Listen is then that port.
	SharedPort bool `json:"shared_port,omitempty"`
	// State is one of "in sync", "syncing", "scanning", "no peer connected", "alone" (no member and no -peer), "held",
	// "paused", "waiting" (for a lock, for a command under one, or for the Problems), "forgotten" (no longer a member),
	// "checking" (a peer has not answered, as after a sleep), or "stopped: " with the cause.
	State string `json:"state"`
	Mode  string `json:"mode"` // "both", "send" or "receive"
	// ReadOnly is set if this node is a guest. Its Mode is then "receive", whatever its settings say.
	ReadOnly bool `json:"read_only,omitempty"`
	// NoMembers is set on a guest if all members have left.
	NoMembers bool    `json:"no_members,omitempty"`
	Paused    *Paused `json:"paused,omitempty"`
	Locks     string  `json:"locks,omitempty"` // why locks are unavailable, and the effect; "" if they are available
	// Blocked is the first of the Problems that block syncing, or "".
	Blocked string `json:"blocked,omitempty"`
	// Temporary is set for a node that runs only for a pass, a login or one command. A daemon that starts replaces it.
	Temporary bool `json:"temporary,omitempty"`
	// Hosted is set for a node that runs in the host. Other folders then have the same PID, so stop it by its socket.
	Hosted bool `json:"hosted,omitempty"`
	// LogFile is the log of a daemon that was started in the background with a file of its own; otherwise "".
	LogFile string `json:"log_file,omitempty"`
	// Mount is the mount point, or "".
	Mount string `json:"mount,omitempty"`
	// MountErrors are the latest errors that the mount has caused, and fsync calls that have timed out, newest first.
	MountErrors []Problem `json:"mount_errors,omitempty"`
	// Restart lists the settings, by key, whose new values in the configuration apply only after a restart.
	Restart []string `json:"restart,omitempty"`
	// ConfigError says why the configuration cannot be applied, or is "". The daemon keeps its previous settings.
	ConfigError string `json:"config_error,omitempty"`

	Actions FolderActions `json:"actions,omitzero"`
	// Devices counts the logins of phones and other SFTP clients that have not ended.
	Devices int `json:"devices,omitempty"`

	Roots       Roots `json:"roots"`
	Files       int   `json:"files"`
	Directories int   `json:"directories"`
	Symlinks    int   `json:"symlinks"`
	Bytes       int64 `json:"bytes"` // of all files
	// NotStored is how many of the Files this node ignores, cannot store or has not downloaded.
	NotStored int `json:"not_stored,omitempty"`

	// OnlyHere counts this node's files, links and deletions that are not known to have reached a peer or the store.
	OnlyHere int `json:"only_here,omitempty"`
	// OnlyHerePaths are a few of them, sorted by path.
	OnlyHerePaths []Unsent `json:"only_here_paths,omitempty"`
	// NoRoom counts the incoming files that do not fit on the disk, and the bytes that have to be freed for them.
	NoRoom Work `json:"no_room,omitzero"`
	// NoRoomInodes is how many inodes have to be freed for them.
	NoRoomInodes int64 `json:"no_room_inodes,omitempty"`

	Peers []Peer `json:"peers"`
	// Guests are the machines that may only read the folder. They are not among the Peers, and have no part in the
	// State.
	Guests []Peer `json:"guests,omitempty"`
	Relay  *Relay `json:"relay,omitempty"` // nil if the node has none
	Public Public `json:"public,omitzero"`
	Store  *Store `json:"store,omitempty"` // nil if the folder has none
	Sites  []Site `json:"sites,omitempty"` // with -site; this node's site is first

	// Traffic since the start, without keep-alives.
	MessagesSent       uint64 `json:"messages_sent"`
	MessagesReceived   uint64 `json:"messages_received"`
	BytesSent          uint64 `json:"bytes_sent"`
	BytesReceived      uint64 `json:"bytes_received"`
	KeepalivesSent     uint64 `json:"keepalives_sent"`
	KeepalivesReceived uint64 `json:"keepalives_received"`

	// Held and Problems are truncated. The More fields count the omitted ones.
	Held         []Held    `json:"held"`
	HeldMore     int       `json:"held_more"`
	Problems     []Problem `json:"problems"`
	ProblemsMore int       `json:"problems_more"`

	// Waits lists the changes that have been waiting for a second or more, here or at a connected peer.
	Waits []Wait `json:"waits,omitempty"`

	// Hooks are those that this machine runs for the folder, by name.
	Hooks []Hook `json:"hooks,omitempty"`

	// Warnings are about paths that sync, but perhaps not as the user has intended.
	Warnings []Problem `json:"warnings,omitempty"`
	// Undecided is set if files stay on this machine until a user decides whether .gitignore files count.
	Undecided *Undecided `json:"gitignore_undecided,omitempty"`
	// Notes explain what is left on this disk because it is ignored. They need no action, and the list is truncated.
	Notes []Problem `json:"notes,omitempty"`

	// Refused counts those of the problems that block nothing: the disk cannot store a name or an attribute.
	Refused int `json:"refused,omitempty"`
	// Recovered lists what was done to files after a crash or a disk failure, since the daemon started.
	Recovered []Problem `json:"recovered,omitempty"`
	// Untaken lists the peers' changes that a send-only node does not apply. It is truncated too.
	Untaken     []UnappliedChange `json:"untaken"`
	UntakenMore int               `json:"untaken_more"`

	// Own lists the paths in the folder that belong to any resonate on this machine. They are never synced.
	Own []string `json:"own,omitempty"`

	OnDemand *OnDemand `json:"on_demand,omitempty"` // nil: all files are on this disk

	History *HistorySize `json:"history,omitempty"` // nil: it is not measured yet

	Conflicts int `json:"conflicts"` // files and git repositories that have conflict copies, and splits

	// Offers are those of this folder to other machines, and those that this folder's peers have made.
	Offers []Offer `json:"offers,omitempty"`

	// Invitations are those whose codes are not used, cancelled or expired. InvitedUntil is when the last one expires.
	Invitations  []OpenInvitation `json:"invitations,omitempty"`
	InvitedUntil *time.Time       `json:"invited_until,omitempty"`

	// StillShared lists this folder's machines that were forgotten in one folder of the user, but have others.
	StillShared []StillShared `json:"still_shared,omitempty"`

	// MissingSafeguards describes what an old kernel or a container's filter does not provide, and the effect.
	MissingSafeguards []string `json:"missing_safeguards,omitempty"`

	Watch    Watch     `json:"watch"`
	Progress *Progress `json:"progress,omitempty"` // nil when no long work is under way
	// Transfers names a few of the files on their way, unless the transfer is over in a moment.
	Transfers []Transfer `json:"transfers,omitempty"`
}

// Folder identifies the synced directory.
type Folder struct {
	Path   string `json:"path"` // absolute
	ID     string `json:"id"`
	Shared bool   `json:"shared"` // the ID is final
}

// An Unsent is a change that is only on this machine.
type Unsent struct {
	Path    string `json:"path"`
	Deleted bool   `json:"deleted,omitempty"`
}

// Roots are the two hashes over the whole tree, in hex. Equal Content means the same files. Equal State means that
// nothing is left to sync.
type Roots struct {
	State   string `json:"state"`
	Content string `json:"content"`
}

// Peer is another node, as this one sees it.
type Peer struct {
	ID        string     `json:"id"`              // "" until it is first reached
	Name      string     `json:"name"`            // the node's own, at first HOST:FOLDER
	Label     string     `json:"label,omitempty"` // see Called
	Address   string     `json:"address"`
	State     string     `json:"state"`           // "connected", "connecting", "away", "refused"
	Route     string     `json:"route,omitempty"` // while connected: "direct", "punched" (direct through NAT) or "relay"
	Since     time.Time  `json:"since"`           // when it connected, or else when it last was connected; zero if that is unknown
	NextTry   *time.Time `json:"next_try,omitempty"`
	RTTMillis float64    `json:"rtt_millis"` // the last round trip; 0: not measured
	InSync    bool       `json:"in_sync"`
	SendsOnly bool       `json:"sends_only"`        // it does not apply this node's changes
	Witness   bool       `json:"witness,omitempty"` // it has no files, and only votes on locks
	ToSend    Work       `json:"to_send"`
	ToReceive Work       `json:"to_receive"`
	Error     string     `json:"error,omitempty"` // why it is not connected

	// Machine and MachineID are the name and ID of its machine, as resonate machines lists them; "" if unknown.
	Machine   string `json:"machine,omitempty"`
	MachineID string `json:"machine_id,omitempty"`
	// Public is the DNS name or public IPv4 address that it announces, with the port. OnlyLocal says that it announces
	// only other addresses, and no relay.
	Public    string `json:"public,omitempty"`
	OnlyLocal bool   `json:"only_local,omitempty"`
	// Suspended is set if it is refused, because another machine has removed its machine.
	Suspended bool `json:"suspended,omitempty"`
	// ClockAheadSeconds is how far its clock is ahead of this machine's, or behind if negative. It is 0 below a minute.
	ClockAheadSeconds int64 `json:"clock_ahead_seconds,omitempty"`
	// Checking is set if the peer has not answered since this machine slept, has long owed an answer, or is
	// Scanning its folder after a start.
	Checking bool `json:"checking,omitempty"`
	Scanning bool `json:"scanning,omitempty"`
	// Blocked is the peer's Status.Blocked.
	Blocked string `json:"blocked,omitempty"`
	// Partial is set if all nodes leave files out, and the peer lacks some that this node keeps although its NotStored
	// is no higher.
	Partial bool `json:"partial,omitempty"`
	// Differs is set if the peer is InSync, but lacks changes of this node because it is send-only.
	Differs bool `json:"differs,omitempty"`
	// Refused counts the paths that the peer's disk cannot store in full, and Held those with changes that it does not
	// send. NotStored counts the files that it ignores or has not downloaded.
	NotStored int `json:"not_stored,omitempty"`
	Refused   int `json:"refused,omitempty"`
	Held      int `json:"held,omitempty"`
	// InUse counts the open files for which versions wait on the peer. Status.Problems names them.
	InUse int `json:"in_use,omitempty"`
	// Tombstones counts the deleted paths that this node must remember because the peer, which is not connected, has
	// not seen their deletion. Renames counts the renames likewise. KeptBytes estimates what both take, in memory and
	// again in the index. Remedy is set once they are many or old, and says how to release them.
	Tombstones int    `json:"tombstones,omitempty"`
	Renames    int    `json:"renames,omitempty"`
	KeptBytes  int64  `json:"kept_bytes,omitempty"`
	Remedy     string `json:"remedy,omitempty"`
	// Paused is set if the peer refuses this node because the peer is paused.
	Paused bool `json:"paused,omitempty"`
	// Outdated is set if the peer was refused at the last contact, because its resonate is too old. Error says so.
	Outdated bool `json:"outdated,omitempty"`
	// RootSent is set once the peer has sent its root after the hello. It is known only inside the daemon.
	RootSent bool `json:"-"`

	// AddressInUse is where the session reaches the peer, if that is not Address, which the user may have configured.
	AddressInUse string `json:"address_in_use,omitempty"`
}

// Called returns what users read for the peer: usually the name of its machine. It is "" if that is unknown.
func (p Peer) Called() string { return cmp.Or(p.Label, p.Name) }

// Site is this node's site, or that of a connected peer.
type Site struct {
	Name  string   `json:"name"`
	Nodes int      `json:"nodes"`
	By    []string `json:"by"` // the IDs of its representatives, usually one
}

// Work is an amount of pending transfers.
type Work struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
}

// Paused describes a pause of syncing.
type Paused struct {
	Since time.Time  `json:"since"`
	Until *time.Time `json:"until,omitempty"` // nil: until it is resumed
}

// Held is a change that needs approval.
type Held struct {
	Path   string    `json:"path"`
	Kind   string    `json:"kind"` // "deleted", "rewritten", "suspect", "local", "locked", "old-copy"
	Cause  string    `json:"cause"`
	Remedy string    `json:"remedy"`
	Since  time.Time `json:"since"`

	Deleted bool `json:"deleted,omitempty"` // the change is a deletion, whatever its Kind
	// Reverting is set while it is being undone.
	Reverting bool `json:"reverting,omitempty"`
	// Sent counts the changes of its burst that had reached the other machines before the burst was held.
	Sent    int         `json:"sent,omitempty"`
	Actions HeldActions `json:"actions,omitzero"`

	// What approving and reverting would each do.
	Approve string `json:"approve,omitempty"`
	Revert  string `json:"revert,omitempty"`
}

// Problem is a path that cannot be synced at present.
type Problem struct {
	Path   string    `json:"path"`
	Cause  string    `json:"cause"`
	Remedy string    `json:"remedy"`
	Since  time.Time `json:"since"`
	NoRoom bool      `json:"no_room,omitempty"` // Status.NoRoom counts it
}

// Undecided describes the files that git ignores, in a folder whose users have not said whether those are synced.
type Undecided struct {
	Files  int    `json:"files"`
	More   bool   `json:"more,omitempty"` // there are more than were counted
	Path   string `json:"path"`           // the first of those files, or of their directories
	Cause  string `json:"cause"`
	Remedy string `json:"remedy"` // has a command for each answer
}

// UnappliedChange is a peer's change that a send-only node does not apply.
type UnappliedChange struct {
	Path string `json:"path"` // a new directory also represents its contents
	Peer string `json:"peer"` // its name
}

// Pattern is one line of this machine's own ignore patterns, in the syntax of gitignore(5).
type Pattern struct {
	Pattern string `json:"pattern"`
}

// HistoryVersion is an earlier version of a file in the history.
type HistoryVersion struct {
	Path  string    `json:"path"`
	Time  time.Time `json:"time"` // when it was replaced or deleted
	Size  int64     `json:"size"`
	MTime time.Time `json:"mtime"` // the file's own
	Kind  string    `json:"kind"`
	File  string    `json:"file"` // its location, relative to the folder
}

// Watch describes how the daemon detects changes.
type Watch struct {
	Mode        string   `json:"mode"` // "inotify", "kqueue", "polling", "mixed"
	Directories int      `json:"directories"`
	Uncovered   []string `json:"uncovered,omitempty"` // subtrees that are polled, by path
	Cause       string   `json:"cause,omitempty"`
	Remedy      string   `json:"remedy,omitempty"`
	Overflows   uint64   `json:"overflows"` // how often the kernel dropped events, which causes a rescan

	// OpenFilesHidden says that the disk or the system shows a file as open only while a program has locked it.
	OpenFilesHidden bool `json:"open_files_hidden,omitempty"`
}

// Progress describes long work in progress. A total of 0, or a negative SecondsLeft, is unknown.
type Progress struct {
	What           string  `json:"what"` // "scan", "receive", "send", "check", "reread", "upload"
	Files          int     `json:"files"`
	FilesTotal     int     `json:"files_total"`
	Bytes          int64   `json:"bytes"`
	BytesTotal     int64   `json:"bytes_total"`
	BytesPerSecond float64 `json:"bytes_per_second"`
	SecondsLeft    float64 `json:"seconds_left"`
}

// fileEffort is roughly how many bytes can be transferred in the time that creating one file takes.
const fileEffort = 32 << 10

// TransferWeight weighs files and bytes into one measure of a transfer, for its progress bar and its time left.
func TransferWeight(files int, bytes int64) float64 {
	return float64(files)*fileEffort + float64(bytes)
}
