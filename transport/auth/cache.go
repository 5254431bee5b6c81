package auth

import "sync"

const (
	// generationBytes limits each of the cache's two generations. It holds about 10,000 tokens of
	// 800 bytes.
	generationBytes = 32 << 20
	// An entry is estimated at entryBytes plus entryFactor times the size of its token.
	entryBytes  = 1024
	entryFactor = 3
)

// tokenCache remembers verified tokens, because checking a signature costs more than the rest of a
// request. When the current generation is full, it replaces the previous one. The zero value is empty.
type tokenCache struct {
	mu                sync.RWMutex // guards the following fields
	current, previous map[tokenHash]*principal
	bytes             int // of current
}

func (c *tokenCache) get(hash tokenHash) *principal {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if p := c.current[hash]; p != nil {
		return p
	}
	return c.previous[hash]
}

func (c *tokenCache) put(hash tokenHash, p *principal, tokenBytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil || c.bytes >= generationBytes {
		c.current, c.previous, c.bytes = make(map[tokenHash]*principal), c.current, 0
	}
	c.current[hash] = p
	c.bytes += entryBytes + entryFactor*tokenBytes
}
