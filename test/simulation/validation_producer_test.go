package simulation

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// validatedProducer registers schemas, and sends records that do or do not fit them.
type validatedProducer struct {
	*client
	book          *schemaBook
	transactional bool
	http          *http.Client
}

func newValidatedProducer(c *client, book *schemaBook, transactional bool) *validatedProducer {
	transport := &http.Transport{DialContext: c.net.Dial, DisableKeepAlives: true}
	return &validatedProducer{c, book, transactional, &http.Client{Transport: transport, Timeout: requestTimeout}}
}

// askRegistry sends one request to either registry.
func (p *validatedProducer) askRegistry(method, path string, in, out any) error {
	body, _ := json.Marshal(in)
	url := "http://" + pick[host](p.rng, 1, 2).addr(8081).String() + path
	request, err := http.NewRequestWithContext(p.ctx, method, url, bytes.NewReader(body))
	p.w.must(err)
	request.Header.Set("Content-Type", "application/json")

	response, err := p.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	p.w.history.detail(p.name, "%s %s: %s", method, url, text)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s %s: status %d, %s, error %v", method, path, response.StatusCode, text, err)
	}
	return json.Unmarshal(text, out)
}

func (p *validatedProducer) setUpRegistry() bool {
	ready := p.eventually(func() error {
		return p.askRegistry("PUT", "/config", map[string]string{"compatibility": "NONE"}, new(any))
	})
	for _, topic := range validatingTopics {
		ready = ready && p.eventually(func() error { return p.register(topic) })
	}
	return ready
}

// register adds a schema to a topic's subject. The JSON Schema of a number admits the numbers up to it, and
// the next is tried only after that was acknowledged. So the latest version admits what any earlier one did.
func (p *validatedProducer) register(topic string) error {
	book, path := p.book, "/subjects/"+topic+"-value/versions"
	book.Lock()
	book.numbers++
	number, limit := book.numbers, book.jsonLimit+1
	book.Unlock()

	s := &bookedSchema{topic: topic, size: 2 + number%7}
	in := map[string]string{"schema": fmt.Sprintf(`{"type":"fixed","name":"F%d","size":%d}`, number, s.size)}
	if topic == config.LevelJSON {
		in = map[string]string{"schemaType": "JSON", "schema": fmt.Sprintf(`{"type":"integer","maximum":%d}`, limit)}
	}
	var out struct{ ID, Version int }
	if err := p.askRegistry("POST", path, in, &out); err != nil {
		return err
	}

	book.Lock()
	defer book.Unlock()
	if topic == config.LevelJSON {
		book.jsonLimit = max(book.jsonLimit, limit)
		return nil
	}
	s.id, s.version = out.ID, out.Version
	book.schemas = append(book.schemas, s)
	return nil
}

// remove deletes a schema softly, which changes no verdict, and perhaps permanently.
func (p *validatedProducer) remove(s *bookedSchema, permanently bool) {
	p.book.Lock()
	isLatest := s == p.book.latestOf(s.topic) // a later version would get its number
	p.book.Unlock()
	path := fmt.Sprintf("/subjects/%s-value/versions/%d", s.topic, s.version)
	if isLatest || p.askRegistry("DELETE", path, nil, new(any)) != nil || !permanently {
		return
	}

	note := func(at *time.Time) {
		p.book.Lock()
		defer p.book.Unlock()
		*at = time.Now()
	}
	note(&s.deleting)
	if p.askRegistry("DELETE", path+"?permanent=true", nil, new(any)) == nil {
		note(&s.deleted)
	}
}

// latestOf needs the lock.
func (book *schemaBook) latestOf(topic string) (latest *bookedSchema) {
	for _, s := range book.schemas {
		if s.topic == topic && (latest == nil || s.version > latest.version) {
			latest = s
		}
	}
	return latest
}

func framedValue(id, size int) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), make([]byte, size)...)
}

// newValue returns a value that fits one of the topic's schemas, mostly the latest. It needs the book's lock.
func (p *validatedProducer) newValue(b *bookedBatch) []byte {
	if b.topic == config.LevelJSON {
		padding := 0
		if p.rng.chance(0.1) {
			padding = 70_000 // which needs the slow gate
		}
		return []byte(strconv.Itoa(p.book.jsonLimit) + strings.Repeat(" ", padding))
	}

	s := pick(p.rng, p.book.schemas...)
	if s.topic != b.topic || p.rng.chance(0.6) {
		s = p.book.latestOf(b.topic)
	}
	b.uses = append(b.uses, s)
	return framedValue(s.id, s.size)
}

// newFlawedValue needs the book's lock.
func (p *validatedProducer) newFlawedValue(topic string) (value []byte, flaw string) {
	if topic == config.LevelJSON {
		return []byte(pick(p.rng, "1000000", `"1"`, "{")), "it fits no JSON Schema"
	}

	own, other := p.book.latestOf(config.LevelID), p.book.latestOf(config.LevelPayload)
	if topic == config.LevelPayload {
		own, other = other, own
	}
	switch kind := p.rng.IntN(4); {
	case kind == 0:
		return []byte("plain text"), "it has no schema id"
	case kind == 1:
		return framedValue(other.id, other.size), "its schema is of another subject"
	case kind == 2 && topic == config.LevelPayload:
		return framedValue(own.id, own.size-1), "its payload is truncated"
	}
	return framedValue(1_000_000, 2), "its schema id was never registered"
}

// newValidatedBatch has the values that newValue chooses, or else one record with the given value.
func (p *validatedProducer) newValidatedBatch(s *session, topic string, given []byte) *bookedBatch {
	p.book.Lock()
	defer p.book.Unlock()
	tp := wire.TopicPartition{Topic: topic}
	b := &bookedBatch{id: len(p.book.batches) + 1, topic: topic, records: 1, verdict: noResponse}
	p.book.batches = append(p.book.batches, b)
	if given == nil {
		b.records += p.rng.IntN(3)
	}

	builder := record.NewBuilder(record.BatchOptions{
		LeaderEpoch: -1, Codec: pick(p.rng, record.None, record.Snappy), Transactional: p.transactional,
		Producer: &record.Producer{ID: s.id, Epoch: s.epoch, Sequence: s.sequences[tp]},
	})
	for range b.records {
		value := given
		switch {
		case given != nil, p.rng.chance(0.05): // a null always passes
		case p.rng.chance(0.06):
			value, b.flaw = p.newFlawedValue(topic)
		default:
			value = p.newValue(b)
		}
		builder.Append(time.Now().UnixMilli(), nil, value, record.Header{Key: "id", Value: []byte(strconv.Itoa(b.id))})
	}
	s.sequences[tp] += int32(b.records)

	batch, err := builder.Build()
	p.w.must(err)
	b.request = &kmsg.ProduceRequest{Version: 9, TransactionID: s.transactionalID, Acks: -1, TimeoutMillis: 3000,
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
	return b
}

// runSession sends a few batches at once, as a producer that the log does not know yet.
func (p *validatedProducer) runSession() {
	topic := pick(p.rng, validatingTopics...)
	s := p.beginSession(topic)
	if s == nil {
		return
	}
	if p.rng.chance(0.6) {
		_ = p.register(topic) // after an error the batches use an earlier schema
	}

	var batches []*bookedBatch
	for range 1 + p.rng.IntN(4) {
		batches = append(batches, p.newValidatedBatch(s, topic, nil))
	}
	if !p.deliver(batches) {
		return
	}

	// The response may have been lost, and the schema deleted before the retry.
	if b := pick(p.rng, batches...); len(b.uses) > 0 && p.rng.chance(0.5) && p.register(topic) == nil {
		p.remove(b.uses[0], p.rng.chance(0.7))
		wait(p.ctx, 5*p.w.net.latency)
		p.deliver([]*bookedBatch{b})
	}

	if p.transactional {
		end := &kmsg.EndTxnRequest{Version: 3, TransactionalID: p.name, ProducerID: s.id, ProducerEpoch: s.epoch, Commit: true}
		if _, code := coordinate(p.client, transactionCoordinator, p.name, end, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode }); code == wire.None {
			p.w.totals.transactions.Add(1)
		}
	}
}

func (p *validatedProducer) beginSession(topic string) *session {
	if !p.transactional {
		return p.initProducer(nil)
	}

	s := p.initProducer(&p.name)
	if s == nil {
		return nil
	}
	add := &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: p.name, ProducerID: s.id, ProducerEpoch: s.epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: topic, Partitions: []int32{0}}}}
	codeOf := func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
	if _, code := coordinate(p.client, transactionCoordinator, p.name, add, codeOf); code != wire.None {
		return nil
	}
	return s
}

// deliver retries batches until all are acknowledged, or the first that is left has failed for good.
func (p *validatedProducer) deliver(pending []*bookedBatch) bool {
	tp := wire.TopicPartition{Topic: pending[0].topic}
	var last kmsg.ProduceResponseTopicPartition
	for attempt := 0; attempt == 0 || p.backOff(min(attempt, 2)); attempt++ {
		results := p.sendPipelined(p.leader(tp), pending)
		failed := slices.IndexFunc(results, func(r kmsg.ProduceResponseTopicPartition) bool { return r.ErrorCode != 0 })
		for i, r := range results {
			if r.ErrorCode == 0 || i == failed {
				p.judge(pending[i], r)
			}
		}
		if failed < 0 {
			return true
		}

		// As in Kafka, a new producer's batch can overtake one that met a change of leader. Validation must not add to that.
		last = results[failed]
		overtaken := slices.ContainsFunc(results[failed:], func(r kmsg.ProduceResponseTopicPartition) bool { return r.ErrorCode == 0 })
		if last.ErrorMessage != nil && strings.Contains(*last.ErrorMessage, "cannot be validated") {
			p.checkBehindDeferral(pending[failed], results[failed+1:])
		}
		if overtaken || !wire.Code(last.ErrorCode).Retriable() {
			return false
		}
		pending = pending[failed:]
		delete(p.leaders, tp)
	}

	text, _ := json.Marshal(last.ErrorMessage)
	p.w.history.violate(liveness, "%v has no verdict %v after the faults: %v, %s", pending[0], recoveryTimeout, wire.Code(last.ErrorCode), text)
	return false
}

// checkBehindDeferral checks the responses to the batches that were sent after one that is deferred.
func (p *validatedProducer) checkBehindDeferral(deferred *bookedBatch, later []kmsg.ProduceResponseTopicPartition) {
	for _, r := range later {
		switch code := wire.Code(r.ErrorCode); code {
		case wire.None, wire.InvalidRecord, wire.OutOfOrderSequenceNumber:
			p.w.history.violate(ordering, "a later batch gets %v while %v awaits its verdict", code, deferred)
		}
	}
}

// judge checks the response to a batch, and books it if it is final.
func (p *validatedProducer) judge(b *bookedBatch, r kmsg.ProduceResponseTopicPartition) {
	p.book.Lock()
	defer p.book.Unlock()
	code, h := wire.Code(r.ErrorCode), p.w.history
	h.detail(p.name, "%v: %v", b, code)
	mayBeGone := slices.ContainsFunc(b.uses, func(s *bookedSchema) bool { return !s.deleting.IsZero() })

	switch {
	case code == wire.None && b.verdict == wire.None && r.BaseOffset != b.offset:
		h.violate(wrongVerdict, "the retry of %v has offset %d, want %d", b, r.BaseOffset, b.offset)
	case code == wire.None:
		b.verdict, b.offset = code, r.BaseOffset
		p.w.totals.records.Add(int64(b.records))
	case code != wire.InvalidRecord && code != wire.MessageTooLarge: // a fault's error, or the end of a transaction
	case b.verdict == wire.None && !p.transactional:
		h.violate(wrongVerdict, "the retry of the stored %v gets %v: %s", b, code, *r.ErrorMessage)
	case b.verdict == wire.None: // its transaction may have timed out, which ends the producer's epoch
	case b.flaw == "" && !mayBeGone:
		h.violate(wrongVerdict, "the valid %v gets %v: %s", b, code, *r.ErrorMessage)
	case !p.transactional || b.flaw != "":
		b.verdict = code
	}
}

// sendPipelined sends all batches on a new connection before it reads a response.
func (p *validatedProducer) sendPipelined(broker int32, batches []*bookedBatch) []kmsg.ProduceResponseTopicPartition {
	results := slices.Repeat([]kmsg.ProduceResponseTopicPartition{{ErrorCode: int16(noResponse)}}, len(batches))
	if broker <= 0 {
		return results
	}
	ctx, cancel := context.WithTimeout(p.ctx, requestTimeout)
	defer cancel()
	conn, err := p.net.Dial(ctx, "tcp", brokerAddress(broker))
	if err != nil {
		return results
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(requestTimeout))

	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(p.name))
	for i, b := range batches {
		conn.Write(formatter.AppendRequest(nil, b.request, int32(i))) // if it fails, so does the read
	}

	for i, b := range batches {
		var header [9]byte // size, correlation id, no tagged fields
		if _, err := io.ReadFull(conn, header[:]); err != nil {
			break
		}
		body := make([]byte, binary.BigEndian.Uint32(header[:])-5)
		if _, err := io.ReadFull(conn, body); err != nil {
			break
		}
		r := &kmsg.ProduceResponse{Version: b.request.Version}
		p.w.must(r.ReadFrom(body))
		results[i] = r.Topics[0].Partitions[0]
	}
	return results
}

// checkDeletionsApply expects a healthy cluster to reject a schema that was deleted permanently.
func (p *validatedProducer) checkDeletionsApply() {
	at := slices.IndexFunc(p.book.schemas, func(s *bookedSchema) bool { return !s.deleted.IsZero() })
	if at < 0 {
		return
	}

	gone := p.book.schemas[at]
	p.eventually(func() error {
		s := p.initProducer(nil)
		if s == nil {
			return noResponse
		}
		b := p.newValidatedBatch(s, gone.topic, framedValue(gone.id, gone.size))
		b.uses = []*bookedSchema{gone}
		p.deliver([]*bookedBatch{b})
		if b.verdict != wire.InvalidRecord {
			return fmt.Errorf("%v with the deleted schema %d gets %v, want INVALID_RECORD", b, gone.id, b.verdict)
		}
		return nil
	})
}
