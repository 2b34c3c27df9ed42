package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/jsonline"
	"weir/client/producer"
	"weir/internal/net/httpmemory"
	"weir/internal/report/partitioner"
	"weir/internal/text/textfile"
	"weir/schema/recordjson"
	"weir/schema/serde"
)

const (
	importTime = time.Minute // to write the records of one request
	importCost = 8           // bytes of memory for each byte of their lines
	// importShown is the number of records that the page shows before it writes a file.
	importShown = 10
)

// importPage lets the browser send a file with records. The file can have any size: a script sends
// a part at a time, first to check all records, then to write them.
type importPage struct {
	topicFrame
	Write    string // the command that writes a file
	Schemas  bool   // the topic may have a schema
	Internal string // the warning for an internal topic
}

func (s *Console) showImport(k *cluster, r *http.Request) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	return &page{Template: "import", Title: "Produce to " + t.Topic, Section: "topics",
		Data: importPage{frame(t, "produce"), s.shell("produce --json " + t.Topic), k.knowsSchemas(),
			k.internalWriteWarning(r.Context(), t.Topic)}}, nil
}

// importedLines is the response to a part of a file.
type importedLines struct {
	Records    int               // that were checked or written
	Tombstones int               // among the checked records
	Mistake    string            // why not all were, or ""
	IsTooLarge bool              // the request exceeds the memory limit
	Report     []string          // after a failed write: what became of which lines
	Warnings   map[string]string // by kind
	Rows       string            // of a table with the first records
	// The next request begins after Used bytes of this one, and has Resume in its query.
	Used   int
	Resume string
	Line   int // that begins there
}

// importLines checks the records in a request, or writes them.
func (s *Console) importLines(w http.ResponseWriter, r *http.Request) {
	result := importedLines{Warnings: map[string]string{}}
	w.Header().Set("Content-Type", "application/json")
	if k, release, err := s.enter(r); err != nil {
		p := failed(err)
		result.Mistake = fmt.Sprint(p.Data)
		w.WriteHeader(p.Status)
	} else {
		defer release()
		ctx, stop := s.watch(k, w, r, nil) // brokers authorize each write
		defer stop()
		if body, err := httpmemory.ReadBody(w, r, maxForm, importCost); errors.Is(err, httpmemory.ErrTooLarge) {
			result.IsTooLarge = true
			result.Mistake = "the record is too large for the console's memory limit. Raise that, or use weir produce --json"
		} else if err != nil {
			result.Mistake = "Cannot read the lines: " + err.Error() + "."
		} else if err = k.importBody(r.WithContext(ctx), body, &result); err != nil {
			result.Mistake = safeText(cmp.Or(revocation(ctx), cause(namePermission(r, err))).Error())
		}
	}
	_ = json.NewEncoder(w).Encode(result) // fails if the browser has gone
}

// importState is what the browser carries from one part to the next.
type importState struct {
	recordjson.Splitter
	Mark        textfile.Mark    `json:",omitempty"`
	Partitioner partitioner.Kind `json:",omitempty"` // found once, so that a key has one partition
	Misfit      string           `json:",omitempty"` // how the topic's keys contradict it
}

// importPart is the part of a file that one request has. Unless it is the last, it can end in the
// middle of a record.
type importPart struct {
	importState
	isFirst, isLast bool
	isResumed       bool
	intent          jsonline.Intent
	isReadable      bool // JSON that names no schema is encoded with the topic's
	isVerbatim      bool // data without a schema is written although the topic has one
	policy          client.TopicPolicy
	rules           *writeRules
	records         []*kgo.Record
	numbers         []int // the line of each record, or its element in an array
}

// unit returns what the numbers of the records count.
func (p *importPart) unit() string {
	if p.At.Element > 0 {
		return "element"
	}
	return "line"
}

func newImportPart(query url.Values) (*importPart, error) {
	p := &importPart{isLast: !query.Has("more"), isReadable: query.Has("readable"), isVerbatim: query.Has("verbatim"),
		intent: jsonline.Intent{CurrentTime: query.Has("current-time"), KeepTime: query.Has("keep-time")}}
	if resume := query.Get("resume"); resume != "" {
		if err := json.Unmarshal([]byte(resume), &p.importState); err != nil {
			return nil, invalid("The position in the file is invalid.")
		}
		p.Mark, p.isResumed = textfile.MarkOf(p.Mark), true // the browser can send anything
		return p, nil
	}
	line, err := strconv.Atoi(query.Get("line"))
	if err != nil || line < 1 {
		return nil, invalid("The number of the first line is missing.")
	}
	p.Newlines, p.isFirst = line-1, line == 1
	return p, nil
}

func (c *cluster) importBody(r *http.Request, body []byte, result *importedLines) error {
	part, err := newImportPart(r.URL.Query())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), importTime)
	defer cancel()
	t, err := c.topic(ctx, r.PathValue("topic"))
	if err != nil {
		return err
	}
	if err := c.checkInternal(ctx, t.Topic, r.URL.Query().Get("internal")); err != nil {
		return err
	}
	part.rules = c.readWriteRules(ctx, ctx, t)
	wrong := c.parsePart(ctx, t.Topic, part, body, result)
	if wrong == nil {
		wrong = cmp.Or(c.placePart(ctx, t, part, result), part.checkPartitions())
	}
	if wrong == nil {
		state, err := json.Marshal(part.importState)
		result.Resume, result.Line, wrong = string(state), part.Newlines+1, err
	}
	if r.URL.Query().Get("action") != "write" {
		part.summarize(ctx, result)
		if part.isFirst {
			result.Rows, err = c.records.drawImported(ctx, part.records)
		}
		return errors.Join(wrong, err)
	}
	if wrong != nil {
		return wrong
	}
	return c.writePart(ctx, part, result)
}

func (p *importPart) checkPartitions() error {
	for i, r := range p.records {
		if err := p.rules.checkPartition(r); err != nil {
			return fmt.Errorf("%s %d: %s", p.unit(), p.numbers[i], err.Error())
		}
	}
	return nil
}

// summarize counts the checked records, and warns of the first schema id that may be another registry's.
func (p *importPart) summarize(ctx context.Context, result *importedLines) {
	const kind = "schema id"
	result.Records = len(p.records)
	for i, r := range p.records {
		if r.Value == nil {
			result.Tombstones++
		}
		for _, part := range keyAndValue {
			if result.Warnings[kind] != "" {
				break
			}
			if err := p.rules.guard.CheckForeignID(ctx, r, part); err != nil {
				result.Warnings[kind] = sentence(fmt.Sprintf("%s %d: %v. Schema ids differ between registries: to copy records "+
					"from another, use weir consume --json --decode and weir produce --json --subject", p.unit(), p.numbers[i], err))
			}
		}
	}
}

// placePart sets the partitions of the records. It rejects tombstones and updates that may miss their keys.
func (c *cluster) placePart(ctx context.Context, t kadm.TopicDetail, p *importPart, result *importedLines) error {
	var sample *partitioner.Sample
	p.Partitioner, sample = c.records.place(ctx, p.rules, p.Partitioner, p.records...)
	if text := describePartitioner(p.Partitioner); text != "" {
		result.Warnings["partitioner"] = text
	}
	if p.Misfit = cmp.Or(p.Misfit, sample.Warning(p.Partitioner, t.Topic)); p.Misfit == "" {
		return nil
	}
	text := p.Misfit + ". To choose another, use weir produce --json --partitioner"
	if i := slices.IndexFunc(p.records, func(r *kgo.Record) bool { return r.Key != nil && p.policy.MayReplace(r) }); i >= 0 {
		return fmt.Errorf("%s %d: %s", p.unit(), p.numbers[i], text)
	}
	result.Warnings["partitioner"] = sentence(text)
	return nil
}

// parsePart parses the complete records in body, up to the first mistake.
func (c *cluster) parsePart(ctx context.Context, topic string, p *importPart, body []byte, result *importedLines) (err error) {
	p.policy = c.PolicyOf(ctx, topic)
	if !p.rules.limits.IsKnown {
		result.Warnings["limits"] = "The topic's configs cannot be read, so the sizes, timestamps and keys are not " +
			"checked against them. The brokers may reject a record after others are written."
	}
	parser := jsonline.Parser{Codec: c.records.codec, Intent: p.intent, EncodeAll: p.isReadable, Readable: p.isReadable,
		Retention: p.policy.Retention, IsRetentionUnknown: p.policy.IsUnknown,
		Warn: func(kind, text string) { result.Warnings[kind] = sentence(fmt.Sprintf("%s: %s", p.At, text)) }}
	if !p.isResumed {
		p.Mark = textfile.MarkOf(body)
		result.Used = len(p.Mark)
	}
	rest := body[result.Used:]
	if len(p.Mark) > 0 { // other records can have kcat's bytes, so their parser checks them
		if rest, err = p.Mark.Decode(rest, p.isLast); err != nil {
			return fmt.Errorf("line %d: %s", p.Newlines+1+bytes.Count(rest, []byte("\n")), err.Error())
		}
	}
	for {
		n, text, err := p.Split(rest, p.isLast)
		result.Used, rest = result.Used+p.Mark.Size(rest[:n]), rest[n:]
		if err == nil && text == nil {
			return nil
		}
		record := &kgo.Record{Topic: topic}
		if err == nil {
			_, err = parser.ParseRecord(ctx, text, record)
		}
		if err == nil {
			err = p.rules.checkLimits(record)
		}
		if err == nil && !p.isReadable && !p.isVerbatim {
			err = p.rules.guard.Check(ctx, record)
		}
		switch err = adviseControls(err, importControls, "Correct the file, or use weir produce --json"); {
		case errors.Is(err, recordjson.ErrNotRecord), errors.Is(err, jsonline.ErrNotJSON):
			err = fmt.Errorf("%w. To produce each line as a value, use weir produce %s", err, topic)
		case errors.Is(err, jsonline.ErrNoEncoder):
			err = fmt.Errorf("%w, and this console has no schema registry configured", err)
		case errors.Is(err, serde.ErrPlaintext):
			err = fmt.Errorf("%w. Use the application's serializer, or weir produce --ignore-encrypt-rules", err)
		}
		if err != nil {
			return fmt.Errorf("%s: %s", p.At, err.Error()) // not wrapped: the page would show only the cause
		}
		p.records = append(p.records, record)
		p.numbers = append(p.numbers, cmp.Or(p.At.Element, p.At.Line))
	}
}

// writePart writes the records of a part. All earlier parts have been acknowledged.
func (c *cluster) writePart(ctx context.Context, p *importPart, result *importedLines) error {
	outcome := jsonline.Outcome{Unit: p.unit()}
	for _, number := range p.numbers {
		outcome.Sent(number)
	}
	results, err := c.records.write(ctx, p.records...)
	if err != nil {
		return err
	}
	for i, written := range results {
		outcome.Done(p.numbers[i], written.Err)
	}
	result.Records = outcome.Acknowledged
	number, err := outcome.Failure()
	if err == nil {
		return nil
	}
	result.Report = outcome.Report(true, !p.isLast)
	if client.IsDenied(err) {
		return err
	}
	if producer.IsTooLarge(err) { // the writer has tried this record alone
		return fmt.Errorf("%s %d: the record is too large for the topic. Raise its max.message.bytes, or shorten "+
			"the record", outcome.Unit, number)
	}
	if errors.Is(err, kerr.InvalidTimestamp) {
		return fmt.Errorf("%s: a timestamp is further from the current time than the topic allows. Choose %s",
			outcome.Blame(), importControls["--current-time"])
	}
	record := p.records[slices.Index(p.numbers, number)]
	return fmt.Errorf("%s: %s", outcome.Blame(), cause(c.explainWrite(record, err)).Error())
}

// drawImported returns the rows of a table with the first records.
func (c *recordReader) drawImported(ctx context.Context, records []*kgo.Record) (string, error) {
	var rows []row
	for _, record := range records[:min(len(records), importShown)] {
		rows = append(rows, c.row(ctx, record))
	}
	var out strings.Builder
	err := templates()["import"].ExecuteTemplate(&out, "imported", rows)
	return out.String(), err
}

// write writes records of one topic, and waits for all of them. Each write has its own client, so no
// client keeps requesting the metadata of a topic that is later deleted or denied.
func (c *recordReader) write(ctx context.Context, records ...*kgo.Record) (kgo.ProduceResults, error) {
	w, err := producer.NewWriter(c.Client.Client)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	return w.Write(ctx, records...), nil
}
