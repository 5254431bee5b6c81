package js

import (
	"context"
	"time"
)

// hungMessage is the error of a handler whose promise can never be settled.
const hungMessage = "The Workers runtime canceled this request because it detected that your Workers' code had hung and would never " +
	"generate a response. Refer to: https://developers.cloudflare.com/workers/observability/errors/"

// hungAfter is how long a handler waits without pending work before the VM checks whether it hangs.
const hungAfter = 100 * time.Millisecond

// checkHung schedules a garbage collection if handlers are waiting and no work is pending. A
// promise that is collected can never be settled. Handlers that wait for a later event, such as
// long polls, are unaffected.
func (o *object) checkHung(ctx context.Context) {
	if o.waiting == 0 || o.hungCheckScheduled || o.operations.busy() {
		return
	}
	pending, err := o.state.Pending(ctx)
	if err != nil {
		return // an object with that much pending work does not hang
	}
	o.hungCheckScheduled = true
	time.AfterFunc(hungAfter, func() {
		pending.Resume(func(ctx context.Context) {
			o.hungCheckScheduled = false
			if o.waiting > 0 && !o.operations.busy() {
				_ = o.run(ctx, func() error { o.vm.js.CollectGarbage(); return nil }) // runs no JavaScript
			}
		})
	})
}
