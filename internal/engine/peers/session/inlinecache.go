package session

// This file keeps the contents of small files in memory until they are announced, so that announceround.go need not
// have them read again.

// MaxInlineCache is how many bytes of small files are kept in memory for their announcements.
const MaxInlineCache = 4 << 20

// An InlineCache holds the bytes of small files just published, for their announcements. The zero value is empty.
type InlineCache struct {
	data map[string][]byte
	size int
}

// Put keeps the bytes of the file at a path.
func (c *InlineCache) Put(path string, data []byte) {
	if len(data) == 0 {
		return
	}
	c.drop(path)
	c.MakeRoom(len(data))
	c.data[path] = data
	c.size += len(data)
}

// MakeRoom empties the cache if size more bytes would not fit. Files that were not announced yet are then read again.
func (c *InlineCache) MakeRoom(size int) {
	if c.size+size > MaxInlineCache || c.data == nil {
		*c = InlineCache{data: make(map[string][]byte)}
	}
}

// Get returns the bytes of the file at a path, or nil.
func (c *InlineCache) Get(path string) []byte { return c.data[path] }

// drop forgets the bytes of the file at a path.
func (c *InlineCache) drop(path string) {
	c.size -= len(c.data[path])
	delete(c.data, path)
}
