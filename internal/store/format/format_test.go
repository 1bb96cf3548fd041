package format

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"resonate/internal/network/members"
	"resonate/internal/store/backend"
	"resonate/internal/store/memory"
	"resonate/internal/store/storetest"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/syncproto"
)

var want = storetest.Want

func newKeys(t testing.TB) *Keys {
	k, err := Create(t.Context(), memory.New(), NewPhrase(), [16]byte{1})
	want(t, err, nil)
	return k
}

func newWriter(seed byte) (ed25519.PrivateKey, merkle.NodeID) {
	private := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
	return private, merkle.NodeID(members.Key(private.Public().(ed25519.PublicKey)).ID())
}

var private, node = newWriter(1)

func packOf(blocks ...[]byte) *Pack {
	p := new(Pack)
	for _, data := range blocks {
		p.Add(merkle.HashBlock(data), data)
	}
	return p
}

func sampleSegment() *Segment {
	list := merkle.BlocksIn([]byte("content"))
	e := &merkle.Entry{
		Kind: merkle.File, Mode: 0o644, Size: 7, Content: list.Root(),
		Version: merkle.Version{Vector: merkle.Vector{{Node: node, Stamp: 5}}, Author: node, Stamp: 5},
	}
	return &Segment{
		Entries: []PathEntry{{"dir/file", e}, {"dropped", nil}},
		Lists:   []ListPart{{Content: list.Root(), Total: 1, Blocks: list}},
		Packs:   []PackIndex{{ID{1}, 4300, list}, {ID: ID{2}}},
		Earlier: []Earlier{{"old", e, time.UnixMicro(1e15), true, "dir/file"}},
	}
}

func sampleHead() *Head {
	seen := merkle.Vector{{Node: node, Stamp: 5}}
	return &Head{
		Name: HeadName(node, 7), Folder: [16]byte{1}, Time: time.UnixMicro(1e15), Members: []byte("members"),
		Root: merkle.Hash{2}, Known: []syncproto.Known{{Node: node, Seen: seen}}, Horizon: seen,
		Segments: []SegmentRef{{ID{3}, [32]byte{4}, 5}}, Damaged: []Name{PackName(node, ID{6}), HeadName(node, 1)},
		Last: true, Final: []merkle.Hash{{7}}, KeepsHistory: true, HistoryRoom: 8,
	}
}

func TestPhrase(t *testing.T) {
	p := Phrase{[phraseSize]byte([]byte("twenty bytes of salt"))}
	for _, typed := range []string{p.Text(), strings.NewReplacer("-", " ", "0", "o", "1", "l").Replace(strings.ToLower(p.Text()))} {
		if got, err := ParsePhrase(typed + "\n"); got != p {
			t.Errorf("%q: got another phrase, and %v", typed, err)
		}
	}
	typos := []string{"", p.Text()[5:], p.Text() + "A", "U" + p.Text()[1:]}
	for i, r := range p.Text() {
		if r != 'Z' && r != '-' {
			typos = append(typos, p.Text()[:i]+"Z"+p.Text()[i+1:])
		}
	}
	for _, typed := range typos {
		_, err := ParsePhrase(typed)
		want(t, err, errTypo)
	}
	if got := fmt.Sprintf("%v %+v %#v %x", p, &p, p, p); got != "(hidden) (hidden) (hidden) (hidden)" {
		t.Errorf("fmt prints %s", got)
	}
}

func TestKeys(t *testing.T) {
	ctx, store, p := t.Context(), memory.New(), NewPhrase()
	_, err := Unlock(ctx, store, p)
	want(t, err, backend.ErrNoStore)
	made, err := Create(ctx, store, p, [16]byte{7})
	want(t, err, nil)
	_, err = Create(ctx, store, p, [16]byte{7})
	want(t, err, errExists)
	_, err = Unlock(ctx, store, NewPhrase())
	want(t, err, ErrWrongPhrase)

	k, err := DecodeKeys(made.Encode())
	want(t, err, nil)
	if k.Folder != [16]byte{7} || !p.MemberKey().Public().(ed25519.PublicKey).Equal(ed25519.PublicKey(k.Member[:])) {
		t.Errorf("got the folder %x and the member %x", k.Folder, k.Member)
	}
	if bytes.Contains(k.Encode(), p.secret[:]) || bytes.Contains(k.Encode(), p.MemberKey().Seed()) {
		t.Error("a machine keeps what signs as the store")
	}
	want(t, k.Present(ctx, store), nil)
	want(t, newKeys(t).Present(ctx, store), ErrOtherStore)
	store.Alter(backend.KeyName, 1000)
	_, err = Unlock(ctx, store, p)
	want(t, err, errAltered)
	store.Lose(backend.KeyName)
	want(t, k.Present(ctx, store), backend.ErrAway)
}

func TestPadding(t *testing.T) {
	for n, size := range map[int]int{0: 4096, 4096: 4096, 4097: 4352, 100_000: 100_352, 8<<20 + 1: 8<<20 + 256<<10} {
		if got := padded(n); got != size {
			t.Errorf("%d bytes are padded to %d, want %d", n, got, size)
		}
	}
	k, sizes := newKeys(t), make(map[int]bool)
	for _, n := range []int{1, 100, 3000} {
		sealed, err := k.SealPack(PackName(node, ID{1}), packOf(storetest.Random(n)))
		want(t, err, nil)
		sizes[len(sealed)] = true
	}
	if len(sizes) != 1 {
		t.Errorf("small objects have the sizes %v, want one", sizes)
	}
}

func TestDamageHasItsOwnError(t *testing.T) {
	k, name, pack := newKeys(t), PackName(node, ID{1}), packOf(storetest.Random(200_000), []byte("b"))
	sealed, err := k.SealPack(name, pack)
	want(t, err, nil)
	open := func(k *Keys, n Name, sealed []byte, blocks merkle.BlockList, kind error) {
		t.Helper()
		_, err := k.OpenPack(n, sealed, blocks)
		want(t, err, kind)
		if kind != nil && (!strings.Contains(err.Error(), n.String()) || Damaged(err) == (kind == errUnknownFormat)) {
			t.Errorf("%q does not name the object, or Damaged is wrong about it", err)
		}
	}
	open(k, name, sealed, pack.Blocks(), nil)
	open(newKeys(t), name, sealed, pack.Blocks(), errWrongKey)
	open(k, PackName(node, ID{2}), sealed, pack.Blocks(), errAltered)
	open(k, name, make([]byte, MaxObject+1), pack.Blocks(), backend.ErrTooLarge)
	open(k, name, make([]byte, len(sealed)), pack.Blocks(), errAltered)
	for _, blocks := range []merkle.BlockList{pack.Blocks()[:1], pack.Blocks()[1:], append(pack.Blocks(), pack.Blocks()[1])} {
		open(k, name, sealed, blocks, errAltered)
	}
	header := len(sealed) - padded(200_100) - 4*ageTag
	for _, size := range []int{0, 10, 100, header, 4096, header + ageChunk + ageTag, 128 << 10, len(sealed) - 1} {
		open(k, name, sealed[:size], pack.Blocks(), errCut)
	}
	for _, at := range []int{0, header - 20, header - 1, header, 100_000, len(sealed) - 1} {
		changed := bytes.Clone(sealed)
		changed[at] ^= 1
		open(k, name, changed, pack.Blocks(), errAltered)
	}

	sizeAt := 2 + len(name.String())
	for kind, change := range map[error]func([]byte){
		errUnknownFormat:    func(b []byte) { b[0]++ },
		backend.ErrTooLarge: func(b []byte) { binary.LittleEndian.PutUint32(b[sizeAt:], maxMessage+1) },
		errAltered:          func(b []byte) { binary.LittleEndian.PutUint32(b[sizeAt:], 100) }, // it unpacks to more
	} {
		plain, err := k.pack(nil, name.String(), pack.message)
		want(t, err, nil)
		change(plain)
		changed, err := k.encrypt(plain)
		want(t, err, nil)
		open(k, name, changed, pack.Blocks(), kind)
	}
}

func TestAFullPackFits(t *testing.T) {
	k, pack, data := newKeys(t), new(Pack), storetest.Random(MaxPack)
	for size := merkle.MaxBlock; size > 0; size /= 2 {
		for ; pack.Fits(size); data = data[size:] {
			pack.Add(merkle.HashBlock(data[:size]), data[:size])
		}
	}
	sealed, err := k.SealPack(PackName(node, ID{1}), pack)
	want(t, err, nil)
	blocks, err := k.OpenPack(PackName(node, ID{1}), sealed, pack.Blocks())
	if got := bytes.Join(blocks, nil); err != nil || !bytes.Equal(got, storetest.Random(MaxPack-len(data))) {
		t.Errorf("got %d other bytes, and %v", len(got), err)
	}
}

func TestSegment(t *testing.T) {
	k, s := newKeys(t), sampleSegment()
	sealed, ref, err := k.SealSegment(SegmentName(node, ID{1}), s)
	want(t, err, nil)
	got, err := k.OpenSegment(node, ref, sealed)
	want(t, err, nil)
	if !merkle.SameEntry(got.Entries[0].Entry, s.Entries[0].Entry) {
		t.Errorf("got the entry %v", got.Entries[0].Entry)
	}
	if got.Entries[0].Entry = s.Entries[0].Entry; !reflect.DeepEqual(got, s) {
		t.Errorf("got %v, want %v", got, s)
	}

	// Whoever has the data key can write another segment under that name, but the head has the hash.
	other, _, _ := k.SealSegment(SegmentName(node, ID{1}), &Segment{})
	_, err = k.OpenSegment(node, ref, other)
	want(t, err, errAltered)

	for _, bad := range []*Segment{
		{Entries: []PathEntry{{Path: "../up"}}},
		{Lists: []ListPart{{First: 1, Total: 1, Blocks: s.Lists[0].Blocks}}},
		{Packs: []PackIndex{{}}},
		{Earlier: []Earlier{{Path: "without an entry"}}},
		{Earlier: []Earlier{{Path: "../up", Entry: s.Entries[0].Entry}}},
	} {
		sealed, ref, _ := k.SealSegment(SegmentName(node, ID{1}), bad)
		_, err = k.OpenSegment(node, ref, sealed)
		want(t, err, errAltered)
	}
}

func TestTheListOfAHugeFileSpansSegments(t *testing.T) {
	list := make(merkle.BlockList, 250_000) // about 34 GiB
	for i := range list {
		list[i].Size = uint32(i + 1)
	}
	var parts []ListPart
	segments := 0
	s := Splitter{Emit: func(s *Segment) error {
		if size := len(wire.Append(nil, s.fields)); size > maxMessage {
			t.Errorf("a segment has %d bytes", size)
		}
		parts, segments = append(parts, s.Lists...), segments+1
		return nil
	}}
	want(t, errors.Join(s.Entry("a", nil), s.List(list.Root(), list), s.Pack(PackIndex{ID: ID{1}}), s.Flush(), s.Flush()), nil)

	var j Joiner
	var whole merkle.BlockList
	for _, p := range parts {
		var err error
		whole, err = j.Add(p)
		want(t, err, nil)
	}
	if segments != 2 || whole.Root() != list.Root() {
		t.Errorf("got %d blocks from %d segments, want %d from 2", len(whole), segments, len(list))
	}
	_, err := j.Add(parts[1])
	want(t, err, errAltered)
	_, err = j.Add(ListPart{Content: list.Root(), Total: 1, Blocks: list[:1]})
	want(t, err, errAltered)
}

func TestHead(t *testing.T) {
	k, h := newKeys(t), sampleHead()
	sealed, err := k.SealHead(h, private)
	want(t, err, nil)
	if got, err := k.OpenHead(h.Name, sealed); !reflect.DeepEqual(got, h) {
		t.Fatalf("got %+v and %v, want %+v", got, err, h)
	}
	_, err = k.OpenHead(HeadName(node, 8), sealed)
	want(t, err, errAltered)

	// What another holder of the data key can do with it.
	message, _ := k.open(h.Name.String(), sealed)
	reseal := func(k *Keys, n Name, message []byte) {
		t.Helper()
		sealed, _ := k.seal(n.String(), message)
		_, err := k.OpenHead(n, sealed)
		want(t, err, errAltered)
	}
	reseal(k, HeadName(node, 8), message)
	reseal(newKeys(t), h.Name, message)
	reseal(k, h.Name, bytes.Replace(message, []byte("members"), []byte("MEMBERS"), 1))
	other, _ := newWriter(2)
	h.Writer, h.store = members.Key(other.Public().(ed25519.PublicKey)), k.ID()
	s := signedHead{head: wire.Append(nil, h.fields)}
	copy(s.signature[:], ed25519.Sign(other, s.signed()))
	reseal(k, h.Name, wire.Append(nil, s.fields))
}

func TestNames(t *testing.T) {
	id := ID{0xab, 1}
	for text, n := range map[string]Name{
		"heads/NODE.12": HeadName(node, 12),
		"trees/NODE/ab010000000000000000000000000000":    SegmentName(node, id),
		"packs/NODE/ab/ab010000000000000000000000000000": PackName(node, id),
		"packs/NODE/ac/ab010000000000000000000000000000": {},
		"heads/NODE.012": {}, "heads/NODE.9223372036854775808": {}, "heads/NODE.1 (copy)": {}, "heads/x.1": {},
		"trees/NODE/ab": {}, "key": {}, "": {},
	} {
		text = strings.Replace(text, "NODE", node.String(), 1)
		if got, ok := ParseName(text); got != n || ok != (n != Name{}) {
			t.Errorf("%q: got %v, want %v", text, got, n)
		}
		if got, _ := ParseLeftover(text + ".abcdefgh.tmp"); got != n {
			t.Errorf("the leftover of %q: got %v, want %v", text, got, n)
		}
		if _, ok := ParseLeftover(text); ok {
			t.Errorf("%q passes for a leftover", text)
		}
	}
}
