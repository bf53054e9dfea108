package restproxy

import (
	"net/http"
	"strconv"
	"sync/atomic"

	"barnabas/internal/metrics/exposition"
)

// statuses are all that the proxy responds with. Each has its series from the start, so that a rate
// shows the first failure too.
var statuses = []int{200, 400, 401, 403, 404, 405, 413, 415, 422, 503}

// counters are indexed by HTTP status.
type counters struct {
	requests, records [600]atomic.Int64
}

func (c *counters) countRequest(status int)    { c.requests[status].Add(1) }
func (c *counters) countRecords(status, n int) { c.records[status].Add(int64(n)) }

// countEntries counts each record under its own status.
func (c *counters) countEntries(entries []entry) {
	stored := 0
	for i := range entries {
		if f := entries[i].failure; f != nil {
			c.countRecords(f.status(), 1)
		} else {
			stored++
		}
	}
	c.countRecords(http.StatusOK, stored)
}

func (c *counters) serve(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", exposition.ContentType)
	out := exposition.NewWriter(w)

	out.Counter("barnabas_rest_requests_total", "Requests to the REST proxy, by the status of their response.")
	for _, status := range statuses {
		out.Sample(float64(c.requests[status].Load()), "status", strconv.Itoa(status))
	}

	out.Counter("barnabas_rest_records_total", "Decoded records, by their own status; 200 is stored.")
	for _, status := range statuses {
		out.Sample(float64(c.records[status].Load()), "status", strconv.Itoa(status))
	}
	_ = out.Flush() // fails only if the scraper has gone
}
