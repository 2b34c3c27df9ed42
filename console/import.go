package console

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/jsonline"
	"weir/internal/httpmemory"
)

const (
	importTime = time.Minute // to write the records of one request
	importCost = 8           // bytes of memory for each byte of their lines
	// importShown is the number of records that the page shows before it writes a file.
	importShown = 10
)

// importPage lets the browser send a file with records. The file can have any size: a script sends
// some lines at a time, first to check them all, then to write them.
type importPage struct {
	topicFrame
	Write string // the command that writes a file
}

func (s *Console) showImport(k *cluster, r *http.Request) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	return &page{Template: "import", Title: "Write to " + t.Topic, Section: "topics",
		Data: importPage{frame(t, "produce"), s.shell("produce --json " + t.Topic)}}, nil
}

// importedLines is the answer to some lines of a file.
type importedLines struct {
	Records int    // that were checked or written
	Mistake string // why not all were, or ""
	Rows    string // of a table with the first records
}

// importLines checks the lines in a request, or writes them as records.
func (s *Console) importLines(w http.ResponseWriter, r *http.Request) {
	var result importedLines
	k := s.user(r)
	if k == nil {
		result.Mistake = "Log in first."
	} else if body, err := httpmemory.ReadBody(w, r, maxForm, importCost); err != nil {
		result.Mistake = "The lines were not read: " + err.Error() + "."
	} else if result, err = k.importBody(r, body); err != nil {
		result.Mistake = safeText(cause(namePermission(r, err)).Error())
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result) // fails if the browser has gone
}

func (c *cluster) importBody(r *http.Request, body []byte) (result importedLines, err error) {
	first, err := strconv.Atoi(r.URL.Query().Get("line"))
	if err != nil {
		return result, invalid("The number of the first line is missing.")
	}
	records, wrong := parseLines(body, first)
	if r.URL.Query().Get("action") != "write" {
		result.Records = len(records)
		if first == 1 {
			result.Rows, err = c.records.drawImported(r.Context(), records)
		}
		return result, errors.Join(wrong, err)
	}
	if wrong != nil {
		return result, wrong
	}
	ctx, cancel := context.WithTimeout(r.Context(), importTime)
	defer cancel()
	t, err := c.topic(ctx, r.PathValue("topic"))
	if err != nil {
		return result, err
	}
	choose := kgo.StickyKeyPartitioner(nil).ForTopic(t.Topic)
	lines := map[*kgo.Record]int{}
	for i, record := range records {
		record.Topic = t.Topic
		record.Partition = int32(choose.Partition(record, len(t.Partitions)))
		lines[record] = first + i
	}
	lost := 0
	for _, written := range c.records.write(ctx, t.Topic, records...) {
		switch line := lines[written.Record]; {
		case written.Err == nil:
			result.Records++
		case lost == 0 || line < lost:
			lost = line
			why := cause(c.ProduceError(written.Record, written.Err)).Error()
			err = fmt.Errorf("line %d: %s", line, why)
			if lacksPermission(written.Err) {
				err = written.Err
			}
		}
	}
	return result, err
}

// parseLines returns the records up to the first line with a mistake.
func parseLines(body []byte, first int) (records []*kgo.Record, err error) {
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	for line := range bytes.Lines(body) {
		record := &kgo.Record{}
		if err := jsonline.Parse(bytes.TrimRight(line, "\r\n"), record); err != nil {
			return records, fmt.Errorf("line %d: %w", first+len(records), err)
		}
		records = append(records, record)
	}
	return records, nil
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

// write writes records to a topic, and waits for all of them.
func (c *recordReader) write(ctx context.Context, topic string, records ...*kgo.Record) kgo.ProduceResults {
	results := c.ProduceSync(ctx, records...)
	if errors.Is(results.FirstErr(), kerr.UnknownTopicID) {
		// The topic was deleted and created again, and kgo still uses its old id.
		c.Client.Client.PurgeTopicsFromProducing(topic)
		results = c.ProduceSync(ctx, records...)
	}
	return results
}
