package main

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/test/level"
)

var (
	siteRuns = flag.Int("site-runs", 0, "runs of nine daemons in three sites, a minute or two each")
	siteFile = flag.Int("site-file", 100, "how many MiB cross the lines between sites")
	siteCut  = flag.Duration("site-cut", time.Minute, "for how long a site is cut off")
)

// siteRTT is the round trip between two sites.
const siteRTT = 40 * time.Millisecond

// A siteMap is nine machines in three sites.
type siteMap struct {
	*cluster
	net *network
}

func siteOf(i int) string { return string(rune('x' + i/3)) }

// newSites starts the daemons, and returns when each site is represented by one.
func newSites(t *testing.T) *siteMap {
	c, w := newMachines(t, 9)
	w.spread([][]int{{0, 1, 2}, {3, 4, 5}, {6, 7, 8}}, distance{rtt: siteRTT})
	s := &siteMap{c, w}
	for i, d := range c.daemons {
		var rules strings.Builder
		for j := range c.daemons {
			if siteOf(j) != siteOf(i) {
				fmt.Fprintf(&rules, "-A INPUT -s %s\n", address(j)) // counts
			}
		}
		w.sh(fmt.Sprintf("ip netns exec %s iptables-restore -w -n <<'END'\n*filter\n%sCOMMIT\nEND\n", w.machine(i), rules.String()))
		d.args = append(d.args, "-site", siteOf(i), "-session", lockSession.String())
		d.start(envLocks + "=" + clusterLocks)
	}
	s.until(2*time.Minute, s.represented)
	c.mustAgree()
	s.until(time.Minute, s.apart)
	return s
}

// apart returns nil when the first node has found the six nodes of other sites far.
func (s *siteMap) apart() error {
	st, err := s.daemons[0].status()
	distant := slices.DeleteFunc(st.Peers, func(p control.Peer) bool { return p.RTTMillis < float64(siteRTT.Milliseconds()) })
	if err != nil || len(distant) != 6 {
		return fmt.Errorf("%d peers are far, want 6: %v", len(distant), err)
	}
	return nil
}

// represented returns nil when all nodes that run see one that represents each site, and the same.
func (s *siteMap) represented() error {
	var before string
	for _, d := range s.daemons {
		if d.locks() == nil {
			continue
		}
		st, err := d.status()
		if err != nil {
			return err
		}
		by := map[string][]string{}
		for _, site := range st.Sites {
			by[site.Name] = site.By
			if len(site.By) != 1 {
				return fmt.Errorf("%s: site %s is represented by %v", d.name, site.Name, site.By)
			}
		}
		if now := fmt.Sprint(by); len(by) != 3 || before != "" && now != before {
			return fmt.Errorf("%s: sites are represented by %s, not %s", d.name, now, before)
		}
		before = fmt.Sprint(by)
	}
	return nil
}

// received returns how many bytes each site's machines have received from each other site.
func (s *siteMap) received() map[string]int64 {
	s.t.Helper()
	sum := map[string]int64{}
	for i := range s.daemons {
		out, err := exec.Command("ip", "netns", "exec", s.net.machine(i), "iptables-save", "-c", "-t", "filter").Output()
		if err != nil {
			s.t.Fatal(err)
		}
		for line := range strings.Lines(string(out)) {
			for j := range s.daemons {
				if count, ok := strings.CutSuffix(strings.TrimSpace(line), fmt.Sprintf("] -A INPUT -s %s/32", address(j))); ok {
					_, count, _ = strings.Cut(count, ":")
					n, err := strconv.ParseInt(count, 10, 64)
					if err != nil {
						s.t.Fatal(err)
					}
					sum[siteOf(j)+siteOf(i)] += n
				}
			}
		}
	}
	return sum
}

// representative returns the machine that represents a site, and another one there.
func (s *siteMap) representative(site string) (by, other int) {
	s.t.Helper()
	by, other = -1, -1
	for i, d := range s.daemons {
		if siteOf(i) != site {
			continue
		}
		st, err := d.status()
		if err != nil {
			s.t.Fatal(err)
		}
		if st.Sites[0].By[0] == st.NodeID {
			by = i
		} else {
			other = i
		}
	}
	return by, other
}

func (s *siteMap) write(i int, name string, content []byte) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.daemons[i].dir, name), content, 0o644); err != nil {
		s.t.Fatal(err)
	}
}

// gets waits until machines have a file.
func (s *siteMap) gets(name string, content []byte, machines ...int) {
	s.t.Helper()
	for _, i := range machines {
		s.until(2*time.Minute, func() error {
			got, err := os.ReadFile(filepath.Join(s.daemons[i].dir, name))
			if err != nil || !bytes.Equal(got, content) {
				return fmt.Errorf("%s of %s: %d bytes, %v; want %d", name, s.daemons[i].name, len(got), err, len(content))
			}
			return nil
		})
	}
}

// both checks that each folder has the versions from both sides of a cut.
func (s *siteMap) both() {
	s.t.Helper()
	for _, d := range s.daemons {
		var texts []string
		files, _ := filepath.Glob(filepath.Join(d.dir, "both*"))
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				s.t.Fatal(err)
			}
			texts = append(texts, string(text))
		}
		if slices.Sort(texts); !slices.Equal(texts, []string{"here", "there"}) {
			s.t.Errorf("%s has %q of what was written on both sides", d.name, texts)
		}
	}
}

// TestSites runs three sites of three machines. New data crosses each link once. Then a representative is killed, and a
// site is cut off with edits on both sides. It is slow, and runs only on request; package replica tests the mechanisms.
func TestSites(t *testing.T) {
	level.Soak(t)
	for n := range *siteRuns {
		t.Run(fmt.Sprint(n), siteRun)
	}
}

func siteRun(t *testing.T) {
	needsMachines(t)
	s := newSites(t)
	_, author := s.representative("x")
	content := make([]byte, *siteFile<<20)
	rand.NewChaCha8([32]byte{1}).Read(content) // never fails
	before := s.received()
	begun := time.Now()
	s.write(author, "long", content)
	s.mustAgree()
	took := time.Since(begun)
	size, sum := int64(len(content)), int64(0)
	for line, n := range s.received() {
		n -= before[line]
		if sum += n; n > size*21/20 {
			t.Errorf("from site %c to %c went %d bytes, of a file of %d", line[0], line[1], n, size)
		}
		t.Logf("%c to %c: %.3f", line[0], line[1], float64(n)/float64(size))
	}
	if sum > 2*size*21/20 {
		t.Errorf("%d bytes went from site to site, for two copies of %d bytes", sum, size)
	}
	t.Logf("%d MiB took %v", *siteFile, took.Round(time.Millisecond))

	by, _ := s.representative("x")
	s.daemons[by].kill()
	begun = time.Now()
	s.write(author, "after", []byte("after"))
	s.gets("after", []byte("after"), 3, 4, 5, 6, 7, 8)
	t.Logf("after the end of a representative, an edit took %v", time.Since(begun).Round(time.Millisecond))
	s.daemons[by].start(envLocks + "=" + clusterLocks)
	s.until(2*time.Minute, s.represented)
	s.mustAgree()

	var reconnect []func()
	for i := range s.daemons {
		for j := range s.daemons {
			if siteOf(i) != siteOf(j) && (siteOf(i) == "x" || siteOf(j) == "x") {
				reconnect = append(reconnect, s.net.cut(i, j))
			}
		}
	}
	s.write(0, "cut off", []byte("here"))
	s.write(4, "the others", []byte("there"))
	s.gets("cut off", []byte("here"), 1, 2)
	s.gets("the others", []byte("there"), 3, 5, 6, 7, 8)
	pause(*siteCut)
	s.write(1, "both", []byte("here"))
	s.write(5, "both", []byte("there"))
	s.gets("both", []byte("here"), 0, 2)
	s.gets("both", []byte("there"), 3, 4, 6, 7, 8)
	for _, m := range reconnect {
		m()
	}
	begun = time.Now()
	s.gets("cut off", []byte("here"), 3, 4, 5, 6, 7, 8)
	s.gets("the others", []byte("there"), 0, 1, 2)
	s.until(2*time.Minute, s.represented)
	s.mustAgree()
	s.both()
	t.Logf("after the cut, all were one again in %v", time.Since(begun).Round(time.Millisecond))
}
