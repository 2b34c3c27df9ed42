package lookup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/protocol/record"
	"weir/schema"
	"weir/schema/remote"
	"weir/schema/validate"
)

// fakeRegistry answers requests by their paths. Unknown paths get the answer for an unknown id.
type fakeRegistry struct {
	lock    sync.Mutex
	answers map[string]string // STATUS BODY
	delay   time.Duration
	asked   int
	err     error
}

func (f *fakeRegistry) RoundTrip(q *http.Request) (*http.Response, error) {
	f.lock.Lock()
	f.asked++
	answer, delay := f.answers[q.URL.Path], f.delay
	f.lock.Unlock()
	if f.err != nil {
		return nil, f.err
	}
	select {
	case <-time.After(delay):
	case <-q.Context().Done():
		return nil, q.Context().Err()
	}
	if answer == "" {
		answer = `404 {"error_code":40403,"message":"Schema 9 not found"}`
	}
	status := 0
	fmt.Sscan(answer, &status)
	_, body, _ := strings.Cut(answer, " ")
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body)), Request: q}, nil
}

// register adds a schema.
func (f *fakeRegistry) register(id int, subjects string) {
	f.lock.Lock()
	defer f.lock.Unlock()
	f.answers[fmt.Sprintf("/schemas/ids/%d/subjects", id)] = "200 " + subjects
	f.answers[fmt.Sprintf("/schemas/ids/%d", id)] = `200 {"schema":"{\"type\":\"record\",\"name\":\"A\"}"}`
}

// requests returns the number of requests since the last call.
func (f *fakeRegistry) requests() int {
	f.lock.Lock()
	defer f.lock.Unlock()
	n := f.asked
	f.asked = 0
	return n
}

func newFake(urls ...string) (*fakeRegistry, *Registry) {
	f := &fakeRegistry{answers: map[string]string{}}
	r := New(remote.Config{URLs: urls, Transport: f})
	return f, r
}

func TestAnswersAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r := newFake("http://a")
		f.register(1, `["shop-value"]`)
		if s, _ := r.FindSchema(schema.ID{Number: 1}); s != nil {
			t.Fatal("an answer is there before the question")
		}
		if err := r.requestSchemas(t.Context(), numbers(1, 9)); err != nil {
			t.Fatal(err)
		}
		if s, _ := r.FindSchema(schema.ID{Number: 1}); s == nil || len(s.Subjects) != 1 || s.Types[0].Name != "A" {
			t.Errorf("schema 1: %+v", s)
		}
		if s, _ := r.FindSchema(schema.ID{Number: 9}); s != nil {
			t.Errorf("schema 9: %+v", s)
		}
		f.requests()
		if s, _ := r.FindSchema(schema.ID{Number: 1}); s == nil || f.requests() != 0 {
			t.Errorf("the registry is asked again for %+v", s)
		}

		f.register(1, `["shop-value","other-value"]`)
		time.Sleep(refreshAfter + 1)
		if s, _ := r.FindSchema(schema.ID{Number: 1}); s == nil || len(s.Subjects) != 1 {
			t.Errorf("the old answer is not used meanwhile: %+v", s)
		}
		synctest.Wait()
		if s, _ := r.FindSchema(schema.ID{Number: 1}); s == nil || len(s.Subjects) != 2 {
			t.Errorf("the answer was not refreshed: %+v", s)
		}
	})
}

// A record is refused only if its schema is still missing after a while: the client may have
// registered it at another registry of the cluster, or a moment ago under another subject.
func TestNewSchemas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r := newFake("http://a")
		check := func(topic string, id byte) int {
			var b record.Builder
			b.Add(1, nil, []byte{0, 0, 0, 0, id, 'x'})
			result, err := r.CheckRecords(t.Context(), b.Bytes(), validate.Rule{Topic: topic, Value: validate.TopicName})
			if err != nil {
				t.Fatal(err)
			}
			return len(result.Refused)
		}
		f.register(1, `["a-value"]`)
		if check("a", 1) != 0 || check("b", 1) != 1 {
			t.Error("the subject of the schema is ignored")
		}
		f.register(1, `["a-value","b-value"]`)
		if check("b", 1) != 0 {
			t.Error("a new subject of a known schema is ignored")
		}
		go func() {
			time.Sleep(settleAfter / 2)
			f.register(2, `["a-value"]`)
		}()
		if check("a", 2) != 0 {
			t.Error("a schema that arrives a little later is refused")
		}
		if check("a", 3) != 1 {
			t.Error("an unknown schema is accepted")
		}
	})
}

// Only the first request waits for a registry that does not answer, and no longer than its caller
// wants to.
func TestRegistryIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r := newFake("http://a")
		f.register(1, `["shop-value"]`)
		f.delay = time.Hour
		patience := func() context.Context {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			t.Cleanup(cancel)
			return ctx
		}
		if err := r.requestSchemas(patience(), numbers(1)); !errors.Is(err, errSlow) {
			t.Fatal(err)
		}
		time.Sleep(answerWithin)
		before := time.Now()
		for range 10 {
			if err := r.requestSchemas(patience(), numbers(1)); err == nil || !strings.Contains(err.Error(), "http://a does not respond") {
				t.Fatal(err)
			}
		}
		if time.Since(before) != 0 {
			t.Errorf("waited for %v", time.Since(before))
		}

		synctest.Wait()
		f.lock.Lock()
		f.delay = 0
		f.lock.Unlock()
		time.Sleep(answerWithin)
		if err := r.requestSchemas(patience(), numbers(1)); err == nil {
			t.Error("the first question after a failure waits")
		}
		synctest.Wait()
		if s, _ := r.FindSchema(schema.ID{Number: 1}); s == nil {
			t.Error("the registry was not asked in the background")
		}
		if err := r.requestSchemas(patience(), numbers(9)); err != nil {
			t.Errorf("the registry answers again: %v", err)
		}
	})
}

func TestSecondAddress(t *testing.T) {
	f, r := newFake("http://a:1", "http://user:hush@b:2/path/")
	f.answers["/schemas/ids/1/subjects"] = "500 {}"
	f.answers["/schemas/ids/1"] = "500 {}"
	f.answers["/path/schemas/ids/1/subjects"] = `200 ["x"]`
	f.answers["/path/schemas/ids/1"] = `200 {"schema":"\"int\""}`
	if err := r.requestSchemas(t.Context(), numbers(1)); err != nil {
		t.Error(err)
	}
}

// Errors name the address of the registry, and no password.
func TestBadAnswers(t *testing.T) {
	for answer, want := range map[string]string{
		"200 <html>":                          "http://b:2 does not respond like a schema registry",
		"404 <html>":                          "http://b:2 responded with status 404",
		`404 {"error_code":404}`:              "http://b:2 responded with status 404",
		"401 {}":                              "http://b:2 responded with status 401",
		"302 {}":                              "http://b:2 responded with status 302",
		"200 " + longAnswer(remote.MaxSchema): "larger than 4 MiB",
	} {
		f, r := newFake("http://user:hush@b:2")
		f.answers["/schemas/ids/1/subjects"] = answer
		err := r.requestSchemas(t.Context(), numbers(1))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%.30s: %v", answer, err)
		}
	}
	f, r := newFake("http://user:hush@b:2")
	f.err = errors.New("connection refused")
	if err := r.requestSchemas(t.Context(), numbers(1)); err == nil || err.Error() != "the schema registry at http://b:2 does not respond: connection refused" {
		t.Error(err)
	}
}

func longAnswer(size int) string { return `["` + strings.Repeat("x", size) + `"]` }

// However many ids clients invent, the memory for them is limited.
func TestLimits(t *testing.T) {
	_, r := newFake("http://a")
	for id := range int32(maxMissing + maxRunning) {
		if err := r.requestSchemas(t.Context(), numbers(id+1)); err != nil {
			t.Fatal(err)
		}
	}
	if _, running := r.known.Running(schema.ID{}); r.missing.Len() != maxMissing || running != 0 {
		t.Errorf("%d missing, %d running", r.missing.Len(), running)
	}
	f, r := newFake("http://a")
	f.delay = time.Minute
	for id := range int32(maxRunning) {
		if _, err := r.startRequest(schema.ID{Number: id + 1}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.requestSchemas(t.Context(), numbers(maxRunning+1)); !errors.Is(err, errBusy) {
		t.Error(err)
	}
}

func numbers(all ...int32) (ids []schema.ID) {
	for _, n := range all {
		ids = append(ids, schema.ID{Number: n})
	}
	return ids
}

func TestTypesOfPublicImport(t *testing.T) {
	f, r := newFake("http://a")
	f.answers = map[string]string{
		"/contexts":               `200 [".team",".other"]`,
		"/schemas/ids/1/subjects": `200 [":.team:leaf.A"]`,
		"/schemas/ids/1": `200 {"schemaType":"PROTOBUF","schema":"import public \"a.proto\";",
			"references":[{"name":"a.proto","subject":"a","version":1}]}`,
		"/subjects/:.team:a/versions/1":  `200 {"schemaType":"PROTOBUF","schema":"package leaf; message A {}"}`,
		"/subjects/:.other:a/versions/1": `200 {"schemaType":"PROTOBUF","schema":"message B {}"}`,
	}
	if s, err := r.getSchema(t.Context(), schema.ID{Number: 1}); s == nil || len(s.Types) != 1 || s.Types[0].Name != "leaf.A" {
		t.Errorf("got %+v, %v", s, err)
	}
}
