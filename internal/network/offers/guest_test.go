package offers

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"resonate/internal/folder/statefile"
)

func TestReadOnlyOfferIsMarkedInTheFile(t *testing.T) {
	s := Store{Dir: t.TempDir()}
	text := fmt.Sprintf(`[{"carrier":"abc","node":"abc/read-only","read_only":true,"until":%q}]`, time.Now().Add(time.Hour).Format(time.RFC3339))
	if err := os.Mkdir(filepath.Join(s.Dir, "abc"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(statefile.Offers.Path(s.Dir), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := s.Load()
	if err != nil || len(got) != 1 || got[0].Node != "abc" || !got[0].ReadOnly {
		t.Fatalf("got %+v, %v; want a read-only offer of the node abc", got, err)
	}
	if stored := string(encode(got)); !strings.Contains(stored, `"abc/read-only"`) || got[0].Node != "abc" {
		t.Errorf("the offer of %s is stored as %s, want the mark after its node", got[0].Node, stored)
	}
}
