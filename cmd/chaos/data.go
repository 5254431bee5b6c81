package chaos

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/cluster"
	"github.com/holdfast-dev/holdfast/cmd/chaos/internal/report"
	"github.com/holdfast-dev/holdfast/cmd/chaos/workload"
	"github.com/holdfast-dev/holdfast/internal/retry"
)

// The data of --data-mb is in EventStore objects that no workload uses. It gives snapshots, splits and backups
// a realistic size.
const (
	dataObjectsPerMB = 4
	dataEvents       = 5
	dataEventBytes   = 50_000
	dataRequests     = 8 // at a time
	dataAttempts     = 5
)

// dataEvent returns the text of an event, which does not compress.
func dataEvent(object, event int) string {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(object*dataEvents+event))
	random := make([]byte, base64.RawURLEncoding.DecodedLen(dataEventBytes))
	_, _ = rand.NewChaCha8(seed).Read(random) // never fails
	return base64.RawURLEncoding.EncodeToString(random)
}

type dataSender func(method, body string) (content []byte, err error)

// eachDataObject calls do with a function that sends a request for each object's events.
func (r *runner) eachDataObject(ctx context.Context, do func(object int, send dataSender) error) error {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: dataRequests}}
	defer client.CloseIdleConnections()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(dataRequests)
	endpoints := r.target.Endpoints()
	for object := 0; object < r.options.cluster.dataMB*dataObjectsPerMB && ctx.Err() == nil; object++ {
		group.Go(func() error {
			url := fmt.Sprintf("%s/objects/EventStore/data-%d/events", endpoints[object%len(endpoints)].URL, object)
			return do(object, func(method, body string) ([]byte, error) { return dataRequest(ctx, client, method, url, body) })
		})
	}
	return group.Wait()
}

// dataRequest retries, so a write may be stored twice.
func dataRequest(ctx context.Context, client *http.Client, method, url, body string) (content []byte, err error) {
	send := func() ([]byte, error) {
		request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		if err != nil {
			return nil, err
		}
		response, err := client.Do(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		if response.StatusCode >= http.StatusMultipleChoices {
			return nil, fmt.Errorf("%s %s: %s", method, url, response.Status)
		}
		return io.ReadAll(response.Body)
	}
	for range dataAttempts {
		if content, err = send(); err == nil || !retry.Sleep(ctx, time.Second) {
			break
		}
	}
	return content, err
}

func (r *runner) writeData(ctx context.Context) error {
	return r.eachDataObject(ctx, func(object int, send dataSender) error {
		for event := range dataEvents {
			if _, err := send(http.MethodPost, `{"eventType":"data","data":"`+dataEvent(object, event)+`"}`); err != nil {
				return err
			}
		}
		return nil
	})
}

var errDataLost = errors.New("an event of --data-mb is missing")

// checkData reads the data of --data-mb back.
func (r *runner) checkData(ctx context.Context) {
	err := r.eachDataObject(ctx, func(object int, send dataSender) error {
		content, err := send(http.MethodGet, "")
		for event := 0; event < dataEvents && err == nil; event++ {
			if !bytes.Contains(content, []byte(dataEvent(object, event))) {
				err = fmt.Errorf("%w from data-%d", errDataLost, object)
			}
		}
		return err
	})
	if errors.Is(err, errDataLost) {
		r.result.Anomalies = append(r.result.Anomalies, workload.Anomaly{Object: "EventStore", Text: err.Error()})
	} else if err != nil {
		r.result.Untested = append(r.result.Untested, "the data of --data-mb could not be read: "+err.Error())
	}
}

// compareReplicas waits for the last splits, and then does what holdfast verify does.
func (r *runner) compareReplicas(ctx context.Context) {
	shards, err := r.target.Monitor().WaitSplit(ctx)
	if err != nil {
		r.result.Exceeded = append(r.result.Exceeded, err.Error())
		return
	}
	r.result.Shards = shards
	outcomes := make([]cluster.Verification, r.result.Shards)
	var group errgroup.Group
	group.SetLimit(dataRequests)
	for shard := range outcomes {
		group.Go(func() (err error) {
			outcomes[shard], err = r.target.Monitor().Verify(ctx, shard)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		r.result.Skipped = append(r.result.Skipped, report.SkippedItem{What: "comparison of replicas", Why: err.Error()})
	}
	for shard, v := range outcomes {
		if v.Outcome == cluster.VerifyDifferent || v.Outcome == cluster.VerifyRepairing {
			r.result.Anomalies = append(r.result.Anomalies, workload.Anomaly{
				Object: fmt.Sprint("shard ", shard), Text: fmt.Sprintf("its replicas differ at entry %d", v.Index),
			})
		}
	}
}
