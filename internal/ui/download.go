package ui

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/operation/records"
	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A download is a plan and then pieces, each of them one request. The browser keeps the plan and
// joins the pieces, so the server keeps nothing between them, and any UI can serve the next one.

const (
	// pieceBytes ends a piece. Its last record may exceed that.
	pieceBytes = 3 << 20
	// downloadBytes is the size at which the browser stops, since it holds the whole file.
	downloadBytes = 512 << 20
	// planPatience lets the partitions of a broker that has just failed get new leaders.
	planPatience = requestTimeout * 2 / 3
)

// downloadStatus is what a plan or a piece leaves to read.
type downloadStatus struct {
	Spans   [][3]int64 `json:"spans"`   // partition, first offset, end
	Records int        `json:"records"` // in the piece
	// Incomplete is set if the file will lack records even after all spans. A warning says why.
	Incomplete bool     `json:"incomplete"`
	Warnings   []string `json:"warnings"`
	// UnknownFields is of the piece alone. The browser keeps those that no other piece withdraws.
	UnknownFields []string `json:"unknownFields"`
}

type downloadPlan struct {
	downloadStatus
	TopicID string `json:"topicId"`
	Head    string `json:"head"` // of the file
	Limit   int64  `json:"limit"`
}

// piece is the records.Sink of a download.
type piece struct {
	status downloadStatus
	query  records.Query
	csv    *records.CSV // nil for JSON Lines
	data   bytes.Buffer
}

// newPiece reads the query of getRecords, and the format.
func (r *request) newPiece() (*piece, error) {
	p := &piece{status: downloadStatus{Spans: [][3]int64{}, Warnings: []string{}}}
	switch format := r.query.Get("format"); format {
	case "jsonl":
	case "csv":
		chosen, err := r.columns()
		if err != nil {
			return nil, err
		}
		p.csv = records.WholeCSV(chosen)
	default:
		return nil, invalid("format=%s: expected jsonl or csv.", format)
	}

	var err error
	p.query, err = r.downloadQuery(p.csv != nil)
	return p, err
}

// downloadQuery returns the query of the command that getExport prints, except for a first offset.
func (r *request) downloadQuery(decoded bool) (q records.Query, err error) {
	q = records.Query{Topic: r.query.Get("name"), Turn: r.server.fetches,
		CommittedOnly: true}

	at, err := r.integer("at")
	if err != nil {
		return q, err
	}
	switch from := r.query.Get("from"); {
	case from == "time" && at >= 0:
		q.Since = time.UnixMilli(at)
	case from == "offset" && at >= 0, from == "", from == "newest", from == "oldest":
	default:
		return q, errNoStart
	}

	if text := r.filterText(); text != "" {
		q.Filter = schema.NewFilter(text, r.query.Get("case") != "")
	}
	if q.Filter == nil && !decoded {
		return q, nil
	}
	if q.Decoder, err = r.decoder(q.Topic); err != nil {
		return q, err
	}
	if !decoded {
		q.Decoder.Rewrite = nil // it would replace the stored bytes
	}
	return q, nil
}

// getDownloadPlan fixes the offsets of a download.
func getDownloadPlan(r *request) (any, error) {
	p, err := r.newPiece()
	if err != nil {
		return nil, err
	}
	t, err := r.selectedPartitions()
	if err != nil {
		return nil, err
	}
	if r.query.Get("partition") != "" {
		p.query.Partitions = []int32{t.Partitions[0].Partition}
	}

	p.query.Patience = planPatience
	plan, err := p.query.Plan(r.ctx, r.kafka, p)
	if err != nil {
		return nil, downloadProblem(err)
	}
	if r.query.Get("from") == "offset" {
		at, _ := r.integer("at") // newPiece has checked it
		for i := range plan.Spans {
			plan.Spans[i].From = max(plan.Spans[i].From, at)
		}
	}

	p.leave(plan)
	response := downloadPlan{downloadStatus: p.status, TopicID: fmt.Sprintf("%x", plan.TopicID[:]), Limit: downloadBytes}
	if p.csv != nil {
		response.Head = records.ByteOrderMark + p.csv.Head()
	}
	return response, nil
}

// getDownload sends the next piece of some spans: a line with its downloadStatus, and then whole
// records. It waits for no leader, because the browser repeats a request that fails.
func getDownload(r *request) (any, error) {
	p, err := r.newPiece()
	if err != nil {
		return nil, err
	}
	plan, err := r.remainingPlan()
	if err != nil {
		return nil, err
	}

	p.data.Grow(pieceBytes + pieceBytes/16) // growing in steps would copy it, and leave as much garbage again
	before := slices.Clone(plan.Spans)
	err = p.query.RunPiece(r.ctx, r.kafka, &plan, time.Now().Add(searchTime), p)
	if err != nil && slices.Equal(plan.Spans, before) { // otherwise the next piece begins with the failure
		return nil, downloadProblem(err)
	}

	p.leave(plan)
	status, err := json.Marshal(p.status)
	if err != nil {
		return nil, err
	}
	status = append(status, '\n')

	// The status itself can be too long for a proxy's limit on headers. With Content-Length, the
	// browser notices a response that was cut off within a record.
	r.out.Header().Set("Content-Type", "application/octet-stream")
	r.out.Header().Set("Barnabas-Status-Length", strconv.Itoa(len(status)))
	r.out.Header().Set("Content-Length", strconv.Itoa(len(status)+p.data.Len()))
	_, _ = r.out.Write(status) // fails only if the browser has gone
	_, _ = r.out.Write(p.data.Bytes())
	return nil, nil
}

// remainingPlan reads the query's topicId, and its spans in the form "0.17.20_1.0.42".
func (r *request) remainingPlan() (plan records.Plan, err error) {
	var id []byte
	if _, err := fmt.Sscanf(r.query.Get("topicId"), "%x", &id); err != nil || len(id) != len(plan.TopicID) {
		return plan, invalid("Invalid topic id %q.", r.query.Get("topicId"))
	}
	copy(plan.TopicID[:], id)

	for part := range strings.SplitSeq(r.query.Get("spans"), "_") {
		s := records.Span{Topic: r.query.Get("name")}
		if _, err := fmt.Sscanf(part, "%d.%d.%d", &s.Partition, &s.From, &s.To); err != nil || s.Partition < 0 || s.From < 0 {
			return plan, invalid("Invalid span %q.", part)
		}
		plan.Spans = append(plan.Spans, s)
	}
	return plan, nil
}

// downloadProblem gives a status below 500 to the errors that no repetition helps.
func downloadProblem(err error) error {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return errNoRead
	case errors.Is(err, records.ErrRecreated):
		return &problem{status: http.StatusConflict, Message: "The topic was deleted and created again."}
	case errors.Is(err, records.ErrNoTopic):
		// Not 404: a broker that is starting says the same.
		return &problem{status: http.StatusServiceUnavailable, Message: "The topic no longer exists."}
	}
	return operation.WithMessage(err, err.Error()) // a code's description would not name the partition
}

// leave notes what remains of a plan.
func (p *piece) leave(plan records.Plan) {
	p.status.Incomplete, p.status.UnknownFields = plan.Incomplete, plan.FieldWarnings
	for _, s := range plan.Spans {
		if s.From < s.To {
			p.status.Spans = append(p.status.Spans, [3]int64{int64(s.Partition), s.From, s.To})
		}
	}
}

// Record implements records.Sink.
func (p *piece) Record(r records.Record) error {
	if p.csv == nil {
		line, err := records.JSONForm{ExactHeaders: true}.Line(r.Record)
		if err != nil {
			return err
		}
		p.data.Write(line)
	} else {
		// Keys do not count, because a binary number often resembles a schema id.
		if err := records.RegistryError(r.DecodedValue); err != nil {
			return registryProblem(err)
		}
		p.warnOfDecoding(r.DecodedValue)
		row, err := p.csv.AppendRow(p.data.AvailableBuffer(), r)
		if err != nil {
			return err
		}
		p.data.Write(row)
	}

	p.status.Records++
	if p.data.Len() >= pieceBytes {
		return records.ErrPieceFull
	}
	return nil
}

// warnOfDecoding names no record, so that the browser shows each warning once for all pieces.
func (p *piece) warnOfDecoding(value schema.Decoded) {
	switch {
	case value.Err != nil:
		p.Warning("Some values could not be decoded, and appear as they are stored.")
	case value.Omitted != "":
		p.Warning("Some values are decoded only in part, because they have fields that their schema lacks.")
	case value.Doubt != "":
		p.Warning("Some values are decoded with an uncertain schema.")
	}
}

// Progress implements records.Sink. The browser computes the progress from the spans.
func (p *piece) Progress(_, _ int64) {}

// Warning implements records.Sink.
func (p *piece) Warning(message string) {
	if !slices.Contains(p.status.Warnings, message) {
		p.status.Warnings = append(p.status.Warnings, message)
	}
}
