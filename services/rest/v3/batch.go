package v3

import (
	"context"
	"net/http"

	"weir/services/rest/cluster"
)

// maxEntries limits a batch. Longer ones belong in a stream.
const maxEntries = 1000

// batchEntry is a record in a batch. The client uses its id to find the answer.
type batchEntry struct {
	ID any `json:"id"`
	recordBody
}

// batchAnswer says what became of the entries.
type batchAnswer struct {
	Successes []*recordAnswer `json:"successes"`
	Failures  []*entryError   `json:"failures"`
}

type entryError struct {
	ID      string `json:"id"`
	Code    int    `json:"error_code"`
	Message string `json:"message"`
}

// produceBatch writes the records of a request that is no stream.
func (a *API) produceBatch(q *request) (any, error) {
	var body struct {
		Entries []batchEntry `json:"entries"`
	}
	err := q.readBody(&body,
		unprocessable(codeInvalidBatch, "Request body is empty. Data is required."))
	if err != nil {
		return nil, err
	}
	ids, err := checkEntries(body.Entries)
	if err != nil {
		return nil, err
	}
	q.Request = q.WithContext(context.WithoutCancel(q.Context()))
	var sequence cluster.Sequence
	all := make([]*pending, len(body.Entries))
	for i := range body.Entries {
		all[i] = a.produce(q, &sequence, &body.Entries[i].recordBody)
	}
	out := batchAnswer{[]*recordAnswer{}, []*entryError{}}
	for i, p := range all {
		a.wait(q.Context(), p)
		if p.err != nil {
			e := inStream(toAPIError(p.err))
			out.Failures = append(out.Failures, &entryError{ids[i], e.Code, e.Message})
			continue
		}
		p.answer.ID = ids[i]
		out.Successes = append(out.Successes, p.answer)
	}
	return &reply{status: http.StatusMultiStatus, body: out}, nil
}

// checkEntries returns the ids of the entries.
func checkEntries(all []batchEntry) ([]string, error) {
	switch {
	case len(all) == 0:
		return nil, unprocessable(codeInvalidBatch, "Empty batch.")
	case len(all) > maxEntries:
		return nil, unprocessable(codeInvalidBatch, "Too many entries in batch.")
	}
	var out []string
	seen := map[string]bool{}
	for i := range all {
		id, isText := all[i].ID.(string)
		switch {
		case all[i].ID == nil:
			return nil, missingField("id")
		case !isText || !isName(id, "_-", maxEntryID):
			return nil, unprocessable(codeInvalidBatch,
				"Batch entry identifier is not a valid string.")
		case seen[id]:
			return nil, unprocessable(codeInvalidBatch, "Batch entry IDs are not distinct.")
		}
		seen[id] = true
		out = append(out, id)
	}
	return out, nil
}
