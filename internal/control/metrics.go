package control

import (
	"cmp"
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

// metrics responds in Prometheus's text format. docs/advanced/api.md lists the metrics.
func (s *rest) metrics(w http.ResponseWriter, r *http.Request) {
	st, err := s.d.Status(r.Context())
	if err == nil {
		st.Conflicts, err = s.d.CountConflicts(r.Context())
	}
	out := exposition{text: map[string]string{}}
	if err == nil {
		err = out.addFolder(r.Context(), "", st, s.l)
	}
	if err != nil {
		s.fail(w, r, err)
		return
	}
	out.write(w)
}

// folderTimeout is how long the metrics of all folders wait for a daemon. Prometheus waits for ten seconds.
const folderTimeout = 5 * time.Second

// MetricsOfAll serves the metrics of several folders, each with the label folder, to clients with the token in a file.
// sockets returns their control sockets by their paths.
func MetricsOfAll(tokenFile string, sockets func(context.Context) map[string]string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		token, err := RESTToken(tokenFile)
		if err != nil || subtle.ConstantTimeCompare([]byte(bearerOf(r)), []byte(token)) != 1 {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w, "missing or invalid header Authorization: Bearer TOKEN", http.StatusUnauthorized)
			return
		}
		all, out := sockets(r.Context()), exposition{text: map[string]string{}}
		ctx, cancel := context.WithTimeout(r.Context(), folderTimeout)
		defer cancel()
		var asking sync.WaitGroup
		for path, socket := range all {
			asking.Go(func() {
				of := "folder=" + label(path)
				err := out.addDaemon(ctx, of, socket)
				out.add("resonate_up", "1 if the folder's daemon has answered.", fmt.Sprintf("{%s} %v", of, truth(err == nil)))
			})
		}
		asking.Wait()
		out.write(w)
	}
}

// An exposition collects metrics. The text format wants all lines of a metric together, after its HELP and TYPE.
type exposition struct {
	mu    sync.Mutex        // held by add
	names []string          // in the order of their first sample
	text  map[string]string // by name
}

// add appends a sample, which is the rest of the line after the name. A name that ends in _total is a counter.
func (e *exposition) add(name, help, sample string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.text[name] == "" {
		kind := "gauge"
		if strings.HasSuffix(name, "_total") {
			kind = "counter"
		}
		e.names = append(e.names, name)
		e.text[name] = fmt.Sprintf("# HELP %s %s\n# TYPE %[1]s %[3]s\n", name, help, kind)
	}
	e.text[name] += name + sample + "\n"
}

// addProcess adds the process's CPU time, memory and I/O. The library has no help texts for them.
func (e *exposition) addProcess() {
	var lines strings.Builder
	metrics.WriteProcMetrics(&lines)
	for line := range strings.Lines(lines.String()) {
		if end := strings.IndexAny(line, "{ "); end > 0 && line[0] != '#' {
			words := strings.ReplaceAll(strings.TrimPrefix(line[:end], "process_"), "_", " ")
			e.add(line[:end], "Process statistic: "+words+".", strings.TrimSuffix(line[end:], "\n"))
		}
	}
}

// write adds the metrics of the process, and sends all.
func (e *exposition) write(w http.ResponseWriter) {
	e.addProcess()
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	for _, name := range e.names {
		_, _ = io.WriteString(w, e.text[name]) // fails only if the client has gone
	}
}

// addDaemon is addFolder for the daemon at a socket.
func (e *exposition) addDaemon(ctx context.Context, folder, socket string) error {
	client, err := Dial(ctx, socket)
	if err != nil {
		return err
	}
	defer client.Close()
	st, err := client.Status(ctx)
	if err != nil {
		return err
	}
	return e.addFolder(ctx, folder, st, client)
}

// addFolder adds the metrics of a folder, its peers and its locks. folder is a label for all of them, or "".
func (e *exposition) addFolder(ctx context.Context, folder string, st Status, l Locker) error {
	add := func(name, labels string, value float64, help string) {
		if name != "info" { // which always has that label
			labels = strings.Trim(folder+","+labels, ",")
		}
		if labels != "" {
			labels = "{" + labels + "}"
		}
		e.add("resonate_"+name, help, labels+" "+strconv.FormatFloat(value, 'f', -1, 64))
	}
	info := fmt.Sprintf("version=%s,node=%s,folder=%s", label(st.Version), label(st.Node), label(st.Folder.Path))
	add("info", info, 1, "Always 1. The labels name the version, the node and the folder.")
	add("in_sync", "", truth(st.State == "in sync"), "1 if all connected peers have the same files.")
	add("files", "", float64(st.Files), "Files in the folder.")
	add("bytes", "", float64(st.Bytes), "Total size of the files in the folder.")
	add("conflicts", "", float64(st.Conflicts), "Files that have conflict copies.")
	add("held", "", float64(len(st.Held)+st.HeldMore), "Changes that need approval.")
	add("problems", "", float64(len(st.Problems)+st.ProblemsMore), "Paths that cannot be synced.")
	add("failed_hooks", "", float64(len(st.FailedHooks())), "Hooks whose last run has failed.")
	add("sent_bytes_total", "", float64(st.BytesSent), "Bytes sent since the daemon started.")
	add("received_bytes_total", "", float64(st.BytesReceived), "Bytes received since the daemon started.")
	for i, of := range peerLabels(st.Peers) {
		p := st.Peers[i]
		add("peer_connected", of, truth(p.State == "connected"), "1 if the peer is connected.")
		add("peer_in_sync", of, truth(p.InSync), "1 if the peer has the same files.")
		add("peer_lacks_files", of, float64(p.ToSend.Files), "Files still to send to the peer.")
		add("peer_lacks_bytes", of, float64(p.ToSend.Bytes), "Bytes still to send to the peer.")
		add("peer_awaited_files", of, float64(p.ToReceive.Files), "Files still to receive from the peer.")
		add("peer_awaited_bytes", of, float64(p.ToReceive.Bytes), "Bytes still to receive from the peer.")
		add("peer_round_trip_seconds", of, p.RTTMillis/1000, "Round-trip time to the peer.")
	}
	if store := st.Store; store != nil && store.Joined {
		add("store_working", "", truth(store.Works()), "1 if the last round with the store has succeeded.")
		add("store_uploaded", "", truth(store.Uploaded), "1 if the store has all changes of this folder.")
		add("store_waiting_files", "", float64(store.Waiting.Files), "Files still to upload to the store.")
		add("store_waiting_bytes", "", float64(store.Waiting.Bytes), "Bytes still to upload to the store.")
		add("store_missing_files", "", float64(store.Missing), "Files of other machines whose content is not in the store.")
		add("store_bytes", "", float64(store.Bytes), "Size of the store.")
		add("store_read_timestamp_seconds", "", unixTime(store.Read), "When the store was last reached; 0: not since the start.")
		add("store_requests_total", "", float64(store.Requests), "Requests to the store.")
		add("store_sent_bytes_total", "", float64(store.BytesSent), "Bytes uploaded to the store.")
		add("store_received_bytes_total", "", float64(store.BytesReceived), "Bytes downloaded from the store.")
	}
	q, err := l.Quorum(ctx)
	if errors.Is(err, ErrNoLocks) {
		return nil
	}
	add("locks_granted", "", truth(q.Majority), "1 if a majority of the voters is reachable, so that locks are available.")
	add("locks_held", "", float64(q.Held), "Locks held in the cluster.")
	add("locks_waiting", "", float64(q.Waiting), "Lock requests that are waiting.")
	return err
}

// peerLabels returns distinct labels for the peers. Peers that share a name get their ID as a second label, and the
// address as a third if one node is listed at several.
func peerLabels(peers []Peer) []string {
	labels := make([]string, len(peers))
	for i, p := range peers {
		labels[i] = "peer=" + label(cmp.Or(p.Name, p.Address, p.ID))
	}
	distinguish := func(extra func(Peer) string) {
		count := map[string]int{}
		for _, l := range labels {
			count[l]++
		}
		for i, l := range labels {
			if count[l] > 1 {
				labels[i] += "," + extra(peers[i])
			}
		}
	}
	distinguish(func(p Peer) string { return "id=" + label(p.ID) })
	distinguish(func(p Peer) string { return "address=" + label(p.Address) })
	return labels
}

func unixTime(t *time.Time) float64 {
	if t == nil {
		return 0
	}
	return float64(t.Unix())
}

func truth(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// label quotes text as the value of a label.
func label(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(strings.ToValidUTF8(text, "\uFFFD")) + `"`
}
