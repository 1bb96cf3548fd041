package syncproto

// fromGuests says of each kind of control message whether a member handles it when a guest sends it. Those only ask for
// the current files, or report how far the guest has got. Each new kind has to be listed.
var fromGuests = map[Kind]bool{
	KindAck: true, KindRoot: true, KindExpand: true, KindAskLevels: true, KindAskEntries: true, KindAskSubtrees: true,
	KindBarrier: true, KindCopyQuery: true, KindEntryQuery: true, KindBye: true,

	KindHello: false, KindAccept: false, KindAnnouncements: false, KindMove: false, KindRemoveAll: false, KindLevels: false,
	KindOffer: false, KindMembers: false, KindBatch: false, KindSite: false, KindLoan: false, KindMergeQuery: false,
	KindTotal: false, KindAudience: false, KindCopyAnswer: false, KindShortfall: false, KindNotices: false,
	KindUndelete: false,
}

// GuestMaySend reports whether a member handles m if it comes from a guest, after the handshake.
func GuestMaySend(m Message) bool { return fromGuests[m.kind()] }
