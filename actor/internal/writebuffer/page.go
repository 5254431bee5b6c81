package writebuffer

import "encoding/binary"

// pagePrefix starts the overlay keys of SQL pages. It is invalid UTF-8, so it cannot collide with a
// user's key.
const pagePrefix = 0xff

func pageKey(number uint32) string {
	key := [5]byte{pagePrefix}
	binary.BigEndian.PutUint32(key[1:], number)
	return string(key[:])
}

func isPage(key string) bool { return len(key) > 0 && key[0] == pagePrefix }

func pageNumber(key string) uint32 { return binary.BigEndian.Uint32([]byte(key[1:])) }

// StoredPage maps a page number into the active bank.
func (w *Buffer) StoredPage(number uint32) uint32 { return w.stored.bank.Page(number) }

// Page is like Get for a page. The caller must not modify the result.
func (o *overlay) Page(number uint32) (page []byte, known bool) { return o.Get(pageKey(number)) }

// PageGrowth returns the bytes that SetPage would add to the open batch.
func (o *overlay) PageGrowth(number uint32, page []byte) int { return o.Growth(pageKey(number), page) }

// SetPage writes a page, or deletes it if page is nil. base is the previous content, from which the
// patch is computed. The caller must not modify either slice afterwards.
func (w *Buffer) SetPage(number uint32, page, base []byte) {
	w.set(pageKey(number), page, base)
	if page == nil {
		w.stored.maybeEmpty = true
	}
}

// PageRollbacks returns a counter that changes when page writes are rolled back or all data is
// deleted. Page caches are then stale.
func (o *overlay) PageRollbacks() uint32 { return o.pageRollbacks }
