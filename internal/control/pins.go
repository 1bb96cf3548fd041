package control

// OnDemand describes the cache of a node that downloads files on demand.
type OnDemand struct {
	Here      int   `json:"here"` // files on its disk
	HereBytes int64 `json:"here_bytes"`
	CacheSize int64 `json:"cache_size"` // 0: no limit
	Pinned    int   `json:"pinned"`     // paths

	PartialBytes int64 `json:"partial_bytes"` // of unfinished downloads
	HistoryBytes int64 `json:"history_bytes"` // of the versions in the history that count as cache
}
