package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"weir/internal/testkit/testseed"
)

// TestKilledRegistries registers schemas at two registries, of which one is killed every few
// seconds. No id is given twice, every answered schema is there at the end, and the same schema
// always gets the same id.
func TestKilledRegistries(t *testing.T) {
	long(t)
	const (
		schemas = 10_000
		clients = 16
	)
	b := Start(t)
	registries := []*Registry{StartRegistry(t, b), StartRegistry(t, b)}
	var next atomic.Int64
	ids := make([]int, schemas)
	var wait sync.WaitGroup
	for client := range uint64(clients) {
		random := rand.New(rand.NewPCG(testseed.Get(t), 1+client))
		wait.Go(func() {
			for i := next.Add(1) - 1; i < schemas; i = next.Add(1) - 1 {
				ids[i] = registerUntilAnswered(t, random, registries, int(i))
				again := random.IntN(int(i) + 1)
				if id := registerUntilAnswered(t, random, registries, again); ids[again] != 0 &&
					id != ids[again] {
					t.Errorf("schema %d has the ids %d and %d", again, ids[again], id)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() {
		wait.Wait()
		close(done)
	}()
	killInTurns(t, registries, done)
	checkIDs(t, registries, ids)
}

// killInTurns kills and restarts a registry every few seconds, until all schemas are registered.
func killInTurns(t *testing.T, registries []*Registry, done <-chan struct{}) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 0))
	for kills := 0; ; kills++ {
		select {
		case <-done:
			t.Logf("%d kills", kills)
			return
		case <-time.After(time.Duration(2+random.IntN(4)) * time.Second):
		}
		r := registries[random.IntN(len(registries))]
		r.Kill()
		r.Start(t)
	}
}

func schemaText(i int) string {
	return fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"f","type":"int"}]}`, i)
}

// registerUntilAnswered registers a schema at any registry, and repeats the request until a
// registry returns the id.
func registerUntilAnswered(t *testing.T, random *rand.Rand, registries []*Registry, i int) int {
	body, err := json.Marshal(map[string]string{"schema": schemaText(i)})
	if err != nil {
		t.Fatal(err)
	}
	last := ""
	for range 600 {
		r := registries[random.IntN(len(registries))]
		status, answer, err := postSchema(fmt.Sprintf("%s/subjects/s%d/versions", r.URL, i), body)
		switch {
		case err != nil:
			last = err.Error()
		case status == http.StatusOK:
			return answer.ID
		case status < 500:
			t.Errorf("schema %d: status %d, %s", i, status, answer.Message)
			return 0
		default:
			last = answer.Message
		}
		time.Sleep(100 * time.Millisecond) // the registry is restarting
	}
	t.Errorf("no registry stores schema %d: %s", i, last)
	return 0
}

type schemaAnswer struct {
	ID      int    `json:"id"`
	Schema  string `json:"schema"`
	Message string `json:"message"`
}

func postSchema(url string, body []byte) (int, *schemaAnswer, error) {
	resp, err := http.Post(url, "application/vnd.schemaregistry.v1+json", bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	return readAnswer(resp)
}

func readAnswer(resp *http.Response) (int, *schemaAnswer, error) {
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return 0, nil, err
	}
	answer := &schemaAnswer{}
	if err := json.Unmarshal(text, answer); err != nil {
		return 0, nil, fmt.Errorf("%s: %w", text, err)
	}
	return resp.StatusCode, answer, nil
}

// checkIDs checks that the schemas have different ids, and that each registry returns every schema
// by its id.
func checkIDs(t *testing.T, registries []*Registry, ids []int) {
	t.Helper()
	owners := map[int]int{}
	for i, id := range ids {
		if other, found := owners[id]; found {
			t.Errorf("schemas %d and %d have the id %d", other, i, id)
		}
		owners[id] = i
		for _, r := range registries {
			resp, err := http.Get(fmt.Sprintf("%s/schemas/ids/%d", r.URL, id))
			if err != nil {
				t.Fatal(err)
			}
			if _, answer, err := readAnswer(resp); err != nil || answer.Schema != schemaText(i) {
				t.Errorf("schema %d with id %d at %s: %+v, %v", i, id, r.URL, answer, err)
			}
		}
	}
}
