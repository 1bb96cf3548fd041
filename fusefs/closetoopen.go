package fusefs

import "context"

// Arrivals is the part of a Folder that reports expected versions: peers' versions that are known here, and not on disk
// yet. The mount shows them at once, and a program that opens one waits for it. A Claim with Entry may turn an expected
// file into a remote file, even without Options.Lazy. The methods without a context do not block.
type Arrivals interface {
	// ExpectsNothing reports that no version is expected anywhere, so that the other methods need not be called.
	ExpectsNothing() bool
	// ExpectedAt describes the version that is on its way to a path. It returns nil if there is none.
	ExpectedAt(path string) *Expected
	// ExpectedIn returns the kinds of the expected versions in a directory, by name.
	ExpectedIn(dir string) map[string]ExpectedKind
	// AwaitExpected returns when the expected version of a path is on disk, or no peer can supply it.
	AwaitExpected(ctx context.Context, path string) error
	// Reads is called when a program opens a file for reading.
	Reads(path string)
	// ReadArriving is AwaitExpected for a program that only reads. It may return a PartialFile before the download is
	// complete. In that case it later calls placed, when the version or an edit of it is on disk. placed must not call
	// the Folder.
	ReadArriving(ctx context.Context, path string, placed func(path string)) (PartialFile, *RemoteFile, error)
	// InTransfer returns those of paths for which Folder.Sync would wait for the transfer of a content.
	InTransfer(ctx context.Context, paths []string) ([]string, error)
}

// An Expected is a version that is not on disk yet.
type Expected struct {
	Kind ExpectedKind
	// Replaces says that the version is another file, and not an edit of the one that has the name now.
	Replaces bool
	RemoteFile
}

// An ExpectedKind says what a path is about to become.
type ExpectedKind int

// The kinds of version that can be on their way to a path.
const (
	ExpectedFile  ExpectedKind = iota
	ExpectedOther              // a directory or a link, which has no content to wait for
	ExpectedDeletion
)
