package fusefs

import "context"

// Arrivals is the part of a Folder that knows of peers' versions before they are in the store. The mount shows them at
// once, and a program that opens one waits for it. After a Claim with Entry, an expected file may be one that is not
// downloaded, also without Options.Lazy. The methods without a context do not block.
type Arrivals interface {
	// ExpectsNothing reports that the other methods need not be called.
	ExpectsNothing() bool
	// ExpectedAt describes the version that is on its way to a path. It returns nil if there is none.
	ExpectedAt(path string) *Expected
	// ExpectedIn returns the kinds of such versions in a directory, by name.
	ExpectedIn(dir string) map[string]ExpectedKind
	// AwaitExpected returns when that version is in the store, or nobody can supply it.
	AwaitExpected(ctx context.Context, path string) error
	// Reads is called when a program opens a file for reading.
	Reads(path string)
	// ReadArriving is AwaitExpected for a program that only reads. It may return the version before it is complete. It
	// then calls placed when that, or an edit of it, is in the store. placed does not call the folder.
	ReadArriving(ctx context.Context, path string, placed func(path string)) (PartialFile, *RemoteFile, error)
	// InTransfer returns those of paths for which Folder.Sync waits until a content has been sent.
	InTransfer(ctx context.Context, paths []string) ([]string, error)
}

// An Expected is a version that is not in the store yet.
type Expected struct {
	Kind     ExpectedKind
	Replaces bool // it is no edit of the file that has the name now
	RemoteFile
}

// An ExpectedKind says what a path is about to become.
type ExpectedKind int

// The kinds.
const (
	ExpectedFile  ExpectedKind = iota
	ExpectedOther              // a directory or a link, which has no content to wait for
	ExpectedDeletion
)
