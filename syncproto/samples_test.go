package syncproto

import (
	"math"
	"strings"

	"resonate/merkle"
)

// A sample is a message that a peer may send.
type sample struct {
	name string
	m    Message
}

func hash(c byte) (h merkle.Hash) {
	for i := range h {
		h[i] = c + byte(i)
	}
	return h
}

func node(c byte) (n merkle.NodeID) {
	for i := range n {
		n[i] = c
	}
	return n
}

func fileEntry(content merkle.Hash, size int64, stamp merkle.Stamp) *merkle.Entry {
	return &merkle.Entry{
		Kind: merkle.File, Mode: 0o644, Size: size, MTime: 1.7e18, Content: content,
		Version: merkle.Version{
			Vector: merkle.Vector{{Node: node(1), Stamp: stamp}}, Author: node(1), Stamp: stamp,
		},
	}
}

func dirEntry(stamp merkle.Stamp) *merkle.Entry {
	e := fileEntry(merkle.Hash{}, 0, stamp)
	e.Attributes = merkle.Attributes{Kind: merkle.Dir, Mode: 0o755}
	return e
}

var (
	vector  = merkle.Vector{{Node: node(1), Stamp: 5}, {Node: node(2), Stamp: math.MaxUint64}}
	members = []Known{{Node: node(1), Seen: vector}, {Node: node(3)}}
	longest = strings.Repeat("p", MaxPath)
	xattrs  = []merkle.Xattr{{Name: "user.a", Value: []byte("b")}}
)

// samples returns messages of every kind: with next to nothing in them, usual ones, extreme ones.
func samples() []sample {
	return append(append(controlSamples(), treeSamples()...), blockSamples()...)
}

func controlSamples() []sample {
	odd := fileEntry(hash(7), 3, 9)
	odd.Xattrs, odd.Owner, odd.Link = xattrs, "root:root", hash(8)
	hint := dirEntry(9)
	return []sample{
		{"hello-least", &Hello{Node: node(1)}},
		{"hello", &Hello{
			Protocol: 1, Node: node(1), Instance: node(2), Name: "laptop", Software: "resonate 1.0",
			Folder: FolderID(node(3)), Shared: true, SharedAt: 1.7e9, Highest: 12345, Members: members,
			Horizon: vector, Root: hash(1),
		}},
		{"hello-extreme", &Hello{
			Protocol: math.MaxUint32, Node: node(255), SharedAt: math.MinInt64, Highest: math.MaxUint64,
			Name: strings.Repeat("n", MaxText), Software: strings.Repeat("\xff", MaxText),
		}},
		{"hello-sends-only", &Hello{Node: node(1), SendsOnly: true}},
		{"hello-lazy", &Hello{Node: node(1), Lazy: true}},
		{"hello-site", &Hello{Node: node(1), Site: "berlin"}},
		{"accept-least", &Accept{}},
		{"accept", &Accept{FolderID(node(3))}},
		{"announcements-least", &Announcements{}},
		{"announcements", &Announcements{List: []Announcement{
			{Seq: 1, Path: "a/b", Entry: fileEntry(hash(1), 5, 7), Data: []byte("hello")},
			{Seq: 2, Path: "c", Entry: odd, Blocks: merkle.BlockList{{Hash: hash(2), Size: 3}}, BlockCount: 1},
			{Seq: 3, Path: "d", Entry: hint, Hint: -1, Below: 300},
			{Path: "e", Entry: fileEntry(hash(3), math.MaxInt64, math.MaxUint64), BlockCount: math.MaxUint64},
		}}},
		{"announcements-supply", &Announcements{UploadsEnded: true, List: []Announcement{
			{Seq: 1, Path: "a", Entry: fileEntry(hash(1), 5, 7), Supply: SupplyNone},
		}}},
		{"announcements-database", &Announcements{List: []Announcement{
			{Seq: 1, Path: "a", Entry: fileEntry(hash(1), 5, 7), Database: hash(2)},
		}}},
		{"announcements-difference", &Announcements{List: []Announcement{{
			Seq: 5, Path: "a", Entry: fileEntry(hash(1), 5, 7), BlockCount: 3,
			Difference: &Difference{Base: hash(2), Edits: []Edit{{Index: 1, Count: 2}, {New: merkle.BlockList{{Hash: hash(3), Size: 4}}}}},
		}}}},
		{"announcements-bundle", &Announcements{List: []Announcement{
			{Seq: 1, Path: "d", Entry: hint, Below: 2, Files: twoFiles(), Contents: [][]byte{[]byte("hello"), {}}},
			{Seq: 2, Path: "e", Entry: hint, Files: twoFiles()},
		}}},
		{"announcements-extreme", &Announcements{List: []Announcement{{
			Seq: math.MaxUint64, Path: longest, Entry: odd, Hint: math.MinInt64, Blocks: manyBlocks(maxBlocks),
			BlockCount: maxBlocks, Data: make([]byte, MaxInline),
		}}}},
		{"move", &Move{
			Seq: 1, From: "a", To: "b/c", State: hash(1), Author: node(1), Stamp: 3,
			Token: merkle.Token{Generation: 1, Index: 2},
		}},
		{"move-extreme", &Move{
			Seq: math.MaxUint64, From: longest, To: longest, TargetState: hash(2), Stamp: math.MaxUint64,
			Token: merkle.Token{Generation: math.MaxUint64, Index: math.MaxUint64},
		}},
		{"move-horizon", &Move{Seq: 1, From: "a", To: "b", Stamp: 3, Horizon: &vector}},
		{"move-uncertain", &Move{Seq: 1, From: "a", To: "b", Stamp: 3, Uncertain: &Uncertain{State: hash(1), Since: 1, First: 2}}},
		{"removeall-uncertain", &RemoveAll{Seq: 1, Path: "a", Stamp: 3, Uncertain: &Uncertain{State: hash(1), First: 2}}},
		{"removeall", &RemoveAll{
			Seq: 1, Path: "a", State: hash(1), Author: node(1), Stamp: 3,
			Token: merkle.Token{Generation: 1, Index: 2},
		}},
		{"expand-least", &Expand{}},
		{"expand", &Expand{math.MaxUint64}},
		{"ack-least", &Ack{}},
		{"ack", &Ack{Seqs: []uint64{0, 1, 300, math.MaxUint64}}},
		{"root-least", &Root{}},
		{"root", &Root{State: hash(1), Content: hash(2), Members: members, Horizon: vector}},
		{"bye-least", &Bye{}},
		{"bye", &Bye{"going home"}},
		{"bye-extreme", &Bye{strings.Repeat("r", maxReason)}},
		{"offer-least", &Offer{Path: "a", Name: hash(1)}},
		{"offer", &Offer{Path: "a/b", Name: hash(1), Size: 1 << 20, From: 3, Blocks: merkle.BlockList{{Hash: hash(2), Size: 5}}}},
		{"offer-extreme", &Offer{
			Path: longest, Name: hash(1), Size: math.MaxInt64, From: math.MaxInt64/merkle.MinBlock + 1, Blocks: manyBlocks(MaxOffered),
		}},
		{"members-least", &Members{}},
		{"members", &Members{[]byte("statements")}},
		{"barrier-least", &Barrier{}},
		{"barrier", &Barrier{ID: math.MaxUint64, Passed: true}},
		{"barrier-path", &Barrier{ID: 1, Path: "a/b"}},
		{"barrier-below", &Barrier{ID: 1, Below: true}},
		{"barrier-comes", &Barrier{ID: 1, Comes: true}},
		{"barrier-asked", &Barrier{ID: 1, Asked: []merkle.NodeID{node(1), node(2)}}},
		{"batch-least", &Batch{Stamp: 1}},
		{"batch", &Batch{Author: node(1), Stamp: math.MaxUint64, End: true}},
		{"site-least", &Site{}},
		{"site", &Site{IsGateway: true, Relays: true, Sites: 2, Nodes: math.MaxUint32, Away: 6}},
		{"loan-asked", &Loan{ID: 1, Paths: []string{"a", "d/b"}}},
		{"loan-granted", &Loan{ID: 1, Step: LoanGranted, Token: merkle.Token{Generation: 2, Index: 300}}},
		{"loan-returned", &Loan{ID: 1, Step: LoanReturned, Stamp: 7}},
		{"hello-merge-queries", &Hello{Node: node(1), MergeQueries: true}},
		{"hello-packed", &Hello{Node: node(1), Packed: true}},
		{"merge-query", &MergeQuery{ID: 1, Path: "d/a", Author: true}},
		{"merge-query-done", &MergeQuery{ID: 1, Path: "d/a", Done: true}},
		{"audience", &Audience{Nodes: []merkle.NodeID{node(1), node(2)}}},
		{"root-hub", &Root{Hub: node(1), Serial: 7, Agree: []RootID{{Instance: [16]byte{2}, Serial: 3}}, Ask: true}},
		{"total", &Total{Files: 50003, Bytes: 1 << 33}},
		{"hello-unread", &Hello{Node: node(1), Local: true, Unread: []DirTag{TagOf(""), TagOf("src")}}},
		{"copy-query", &CopyQuery{ID: 1, Path: "d", After: "d/a"}},
		{"copy-query-await", &CopyQuery{ID: 1, Path: "a", Await: &merkle.Vector{{Node: node(1), Stamp: 7}}, Fetch: true}},
		{"copy-answer-exact", &CopyAnswer{ID: 1, Entries: []Queried{{Why: LackUnselected}}, Exact: true, Complete: true}},
		{"shortfall-blocked", &Shortfall{Blocked: "the disk is full", Scanning: true}},
		{"barrier-confirm", &Barrier{ID: 1, Passed: true, Confirm: true, Obstacle: "it is scanning"}},
		{"entry-query", &EntryQuery{ID: 1, Paths: []string{"a", "d/b"}}},
		{"copy-answer", &CopyAnswer{ID: 1, Lacking: []MissingPath{{"d/b", LackIgnored}}, Next: "d/c"}},
		{"move-succeeded", &Move{Seq: 1, From: "site", To: "site.old", Stamp: 2, Noted: true, Succeeded: true}},
		{"barrier-new-entries", &Barrier{ID: 1, Path: "site", Below: true, Only: true, NewEntries: true}},
		{"batch-unordered", &Batch{Stamp: 2, Unordered: true}},
		{"shortfall-waits", &Shortfall{Waits: []Wait{NewWait("replacement", "it waits", []string{"a", "b/c"})}}},
		{"shortfall", &Shortfall{Refused: 1, Held: 300, NotStored: 7}},
		{"copy-answer-scanning", &CopyAnswer{ID: 1, Scanning: true}},
		{"copy-answer-entries", &CopyAnswer{ID: 1, Entries: []Queried{{}, {Attributes: hash(1)}}}},
		{"undelete", &Undelete{Paths: []string{"d", "d/a"}}},
		{"notices-wanted", &Notices{Wanted: true}},
		{"notices", &Notices{More: true, List: []Notice{{Path: "d/a"}, {
			Path: "d/b", Kind: merkle.File, Mode: 0o644, Size: 1 << 33, MTime: -5, Owner: "ann:staff", Replaces: true,
			Change: merkle.Component{Node: node(1), Stamp: 7}, Relayed: true,
		}}}},
	}
}

func treeSamples() []sample {
	var branches [16]merkle.Hash
	branches[3], branches[15] = hash(1), hash(2)
	list := merkle.Level{
		Dir: "a/b", Prefix: "\x00\x0f",
		Items: []merkle.Item{{Name: "x", Entry: hash(1)}, {Name: "y", Below: hash(2)}},
	}
	return []sample{
		{"asklevels-least", &AskLevels{}},
		{"asklevels", &AskLevels{[]merkle.BucketID{{}, {Dir: "a/b", Prefix: "\x00\x0f"}}}},
		{"asklevels-extreme", &AskLevels{[]merkle.BucketID{{Dir: longest, Prefix: strings.Repeat("\x0f", 63)}}}},
		{"levels-least", &Levels{}},
		{"levels", &Levels{[]merkle.Level{{}, list, {Branches: &branches}}}},
		{"levels-short", &Levels{[]merkle.Level{{Items: []merkle.Item{{Name: "a", Entry: shorten(hash(1)), Below: shorten(hash(2))}}}}}},
		{"hello-release", &Hello{Node: node(1), Release: 8}},
		{"hello-short-roots", &Hello{Node: node(1), ShortRoots: true}},
		{"root-short", &Root{Changes: &RootChanges{
			Raises: []Raise{{merkle.Component{Node: node(1), Stamp: 7}, []byte{5}}}, Steps: []byte{0, 2},
		}}},
		{"ack-asked-all", &Ack{AskedAll: true}},
		{"askentries-least", &AskEntries{}},
		{"askentries", &AskEntries{[]string{"a", "b/c", longest}}},
		{"asksubtrees-least", &AskSubtrees{}},
		{"asksubtrees", &AskSubtrees{[]string{"a", "b/c"}}},
	}
}

func blockSamples() []sample {
	block := merkle.Block{Hash: hash(1), Size: merkle.MaxBlock}
	return []sample{
		{"listrequest", &ListRequest{Path: "a/b", Content: hash(1), Base: hash(2)}},
		{"listrequest-least", &ListRequest{Path: "a"}},
		{"listreply", &ListReply{Status: OK, Total: 10, From: 4, Edits: []Edit{
			{Index: 3, Count: 2}, {Count: 1}, {New: merkle.BlockList{block, {Hash: hash(2), Size: 1}}},
		}}},
		{"listreply-gone", &ListReply{Status: Gone, Last: true}},
		{"listreply-extreme", &ListReply{Status: OK, Total: math.MaxUint64, From: math.MaxUint64, Edits: []Edit{
			{Index: math.MaxUint64, Count: math.MaxUint64}, {New: manyBlocks(maxBlocks)},
		}}},
		{"blockrequest-least", &BlockRequest{}},
		{"blockrequest", &BlockRequest{Wants: []Want{
			{Path: "a", Content: hash(3), Block: block},
			{Path: "a", Content: hash(3), Offset: math.MaxInt64, Block: merkle.Block{Size: 1}},
		}}},
		{"blockreply", &BlockReply{Status: OK, Data: []byte("data")}},
		{"blockreply-failed", &BlockReply{Status: Failed}},
		{"blockrequest-packed", &BlockRequest{Wants: []Want{{Path: "a", Block: block}}, Packed: true, Restart: true}},
		{"blockreply-extreme", &BlockReply{Status: 255, Data: make([]byte, merkle.MaxBlock), Codec: math.MaxUint32}},
		{"blockrequest-signed", &BlockRequest{Wants: []Want{{Path: "a", Block: merkle.Block{Size: 9}, omitsHash: true, signature: "sig"}}}},
	}
}

func manyBlocks(n int) merkle.BlockList {
	list := make(merkle.BlockList, n)
	for i := range list {
		list[i] = merkle.Block{Hash: merkle.HashBlock([]byte{byte(i), byte(i >> 8)}), Size: uint32(i%100 + 1)}
	}
	return list
}

// fresh makes the messages of the sort of stream that m belongs to.
func fresh(m Message) func(Kind) Message {
	if m.kind() < 32 {
		return newControl
	}
	return newBlock
}

// twoFiles is a bundle of a file of five bytes and an empty one.
func twoFiles() merkle.Bundle {
	v := &dirEntry(9).Version
	return merkle.Bundle{
		{Name: "a", Mode: 0o644, Size: 5, MTime: 1.7e18, Content: hash(1), Version: v},
		{Name: "b", Mode: 0o7777, MTime: -1, Content: hash(2), Version: v},
	}
}
