package control

// Each line below declares a call: its route, the form field of each argument, and the method that answers it. The
// name of a field is "" if the argument's type has a method fields. A last string names the member of the answer that
// holds the result. See declare.go.
//
// The variable is the client's side. For example, [Daemon.History] documents ListHistory(ctx, client, path). One that
// is not exported is used through a method of [Client], or a function that adds something. A call without a name is
// only for the web page. The calls that stream are in server.streamRoutes.

// The calls about the state of the folder.
var (
	callStatus    = call0("GET /v1/status", (*server).status)
	callWait      = action1("POST /v1/wait", "", (*server).wait)
	callSync      = call2("POST /v1/sync", "peer", "timeout", (*server).sync)
	callTree      = call1("GET /v1/tree", "", (*server).tree)
	callWhy       = call1("GET /v1/why", "", (*server).why)
	callDirectory = call1("GET /v1/directory", "path", (*server).directory)
	Browse        = call1("GET /v1/browse", "", (*server).browse)
	_             = call0("GET /v1/only-here", (*server).OnlyHere)
	AwaitWhole    = call1("POST /v1/whole", "path", (*server).AwaitWhole)
	FlushAudit    = call0("POST /v1/audit", (*server).Audit)
	Pause         = call1("POST /v1/pause", "for", (*server).Pause)
	Resume        = call0("POST /v1/resume", (*server).Resume, "was_paused")
)

// The calls about changes that need a decision.
var (
	ListHeld      = call0("GET /v1/held", (*server).held)
	Approve       = call1("POST /v1/held/approve", "path", (*server).Approve, "paths")
	Revert        = call1("POST /v1/held/revert", "path", (*server).revert, "paths")
	ListLost      = call0("GET /v1/lost", (*server).Lost)
	AcceptLost    = call2("POST /v1/lost/accept", "path", "force", (*server).AcceptLost, "paths")
	ListConflicts = call1("GET /v1/conflicts", "path", (*server).Conflicts)
	GetConflict   = call1("GET /v1/conflicts/show", "path", (*server).Conflict)
	ConflictDiff  = download("GET /v1/conflicts/diff", "path", (*server).ConflictDiff)
	ConflictText  = download("GET /v1/conflicts/text", "path", (*server).ConflictText)
	ConflictBase  = download("GET /v1/conflicts/base", "path", (*server).ConflictBase)
	callResolve   = call2("POST /v1/conflicts/resolve", "path", "keep", (*server).resolve)
)

// The calls about the files that this machine keeps.
var (
	callIgnored     = call0("GET /v1/ignore", (*server).Ignored)
	callIgnore      = call1("POST /v1/ignore/add", "pattern", (*server).Ignore, "paths")
	callUnignore    = call1("POST /v1/ignore/remove", "pattern", (*server).Unignore, "paths")
	OwnRules        = call0("GET /v1/ignore/lines", (*server).OwnRules)
	CommentOwnRules = action1("POST /v1/ignore/comments", "line", (*server).CommentOwnRules)
	callSelection   = call1("GET /v1/selection", "path", (*server).Selection)
	callSelect      = action1("POST /v1/selection/change", "", (*server).Select)
	ListPins        = call0("GET /v1/pins", (*server).Pinned)
	Pin             = call1("POST /v1/pins/add", "path", (*server).Pin, "paths")
	Unpin           = call1("POST /v1/pins/remove", "path", (*server).Unpin, "paths")
)

// The calls about the history.
var (
	ListHistory    = call1("GET /v1/history", "path", (*server).History)
	ListAllHistory = call1("GET /v1/history/all", "path", (*server).allHistory)
	LastVersions   = call2("GET /v1/history/last", "path", "count", (*server).lastVersions)
	ConflictCopies = call1("GET /v1/history/copies", "path", (*server).ConflictCopies)
	ReadVersion    = download("GET /v1/history/content", "", (*server).ReadVersion)
	Restore        = call1("POST /v1/history/restore", "", (*server).restore)
	_              = call1("POST /v1/history/restore/preview", "", (*server).previewRestore)
	ListDeleted    = call1("GET /v1/history/deleted", "path", (*server).Deleted)
	LastDeleted    = call2("GET /v1/history/deleted/last", "path", "count", (*server).lastDeleted)

	_ = call2("POST /v1/history/deleted/restore", "path", "deleted", (*server).RestoreDeleted)
	_ = call2("POST /v1/history/deleted/restore/preview", "path", "deleted", (*server).PreviewRestoreDeleted)
)

// The calls about other machines. Guests have their own route, because a daemon without guests would ignore a field,
// and admit a member.
var (
	ListMembers        = call0("GET /v1/members", (*server).Members)
	GetLastCopies      = call1("GET /v1/members/last-copies", "node", (*server).LastCopies)
	Forget             = call1("POST /v1/members/forget", "node", (*server).Forget)
	Rename             = call2("POST /v1/members/rename", "node", "name", (*server).Rename)
	Trust              = call1("POST /v1/members/trust", "keys", (*server).Trust)
	Leave              = action0("POST /v1/leave", (*server).Leave)
	callInvite         = call1("POST /v1/invite", "", (*server).invite)
	callInviteGuest    = call1("POST /v1/invite/read-only", "", (*server).inviteGuest)
	callInviteReusable = call1("POST /v1/invite/reusable", "", (*server).InviteReusable)
	CancelInvitation   = call1("POST /v1/invite/cancel", "id", (*server).CancelInvitation)
	callUseRelay       = action1("POST /v1/relay", "address", (*server).UseRelay)
	RefreshOffers      = action0("POST /v1/offers/refresh", (*server).refreshOffers)
	RefreshMachines    = action0("POST /v1/machines/refresh", (*server).refreshMachines)
	DialNow            = action0("POST /v1/logins/dial", (*server).dialNow)
	Meet               = action1("POST /v1/logins/meet", "", (*server).Meet)
)

// The calls about devices.
var (
	_                    = call0("GET /v1/devices", (*server).List)
	callAddDevice        = call1("POST /v1/devices/add", "", (*server).Add)
	callAddLimitedDevice = call1("POST /v1/devices/add/limited", "", (*server).Add)
	_                    = action1("POST /v1/devices/remove", "name", (*server).Remove)
)

// The calls about the encrypted store.
var (
	GetStore     = call0("GET /v1/store", (*server).Store)
	PrepareStore = call1("POST /v1/store/prepare", "", (*server).PrepareStore, "phrase")
	CreateStore  = action1("POST /v1/store/create", "", (*server).CreateStore)
	JoinStore    = call2("POST /v1/store/join", "", "merge", (*server).JoinStore)
	SyncStore    = action0("POST /v1/store/sync", (*server).SyncStore)
	FlushStore   = call0("POST /v1/store/flush", (*server).FlushStore)
	CheckStore   = call0("POST /v1/store/check", (*server).CheckStore)
	ResumeStore  = action0("POST /v1/store/resume", (*server).ResumeStore)
	RemoveStore  = action0("POST /v1/store/remove", (*server).RemoveStore)
)

// The calls about locks.
var (
	callLocks    = call1("GET /v1/locks", "resource", (*server).Locks)
	callLock     = call2("POST /v1/locks/lock", "", "confirm", (*server).lock)
	callTaken    = action0("POST "+pathTaken, (*server).taken)
	callRenew    = call2("POST /v1/locks/renew", "id", "ttl", (*server).renew)
	callUnlock   = action1("POST /v1/locks/unlock", "id", (*server).Unlock)
	callSettle   = call2("POST /v1/locks/settle", "id", "stays", (*server).settle)
	callForce    = call2("POST /v1/locks/force", "resource", "why", (*server).force)
	callWatch    = action1("POST /v1/locks/watch", "id", (*server).Watch)
	callCached   = call2("POST /v1/locks/cached", "path", "times", (*server).cached)
	callQuorum   = call0("GET /v1/quorum", (*server).Quorum)
	callTakeOver = call0("POST /v1/quorum/take-over", (*server).TakeOver)
)

// The calls by which one process changes what another does with a folder. See [Process].
var (
	Reload      = call1("POST /v1/reload", "key", (*server).reload, "reopens")
	ReloadHooks = action0("POST /v1/hooks/reload", (*server).reloadHooks)
	SendLast    = action0("POST /v1/send-last", (*server).sendLast)
	callYield   = action0("POST /v1/yield", (*server).yield)
)
