package writebuffer

import "encoding/binary"

// Pages are in the view under keys that no class can write, since they are not valid UTF-8. They
// have a kind of their own in batches and in the Store.
const pageMark = 0xff

func pageKey(number uint32) string {
	key := [5]byte{pageMark}
	binary.BigEndian.PutUint32(key[1:], number)
	return string(key[:])
}

func isPage(key string) bool { return len(key) > 0 && key[0] == pageMark }

func pageNumber(key string) uint32 { return binary.BigEndian.Uint32([]byte(key[1:])) }

// StoredPage returns the number that a page has in the view, in batches and in the state store.
func (w *Buffer) StoredPage(number uint32) uint32 { return w.stored.bank.Page(number) }

// Page answers from the view, as Get does. Nobody changes the page.
func (v *view) Page(number uint32) (page []byte, known bool) { return v.Get(pageKey(number)) }

// PageGrowth returns what SetPage adds to the size of the current batch.
func (v *view) PageGrowth(number uint32, page []byte) int { return v.Growth(pageKey(number), page) }

// SetPage writes a page, which nobody changes any more; nil removes it. base is what the object
// has seen there until now, so that the batch has no more than the difference.
func (w *Buffer) SetPage(number uint32, page, base []byte) {
	w.set(pageKey(number), page, base)
	if page == nil {
		w.stored.emptied = true
	}
}

// PageRollbacks returns a number that changes whenever pages are not any more what they were written as.
func (v *view) PageRollbacks() uint32 { return v.undone }
