package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// registryWork names the work of the schema registry. Kafka has none, so the bars are limits.
const registryWork = "10,000 schemas"

const registryType = "application/vnd.schemaregistry.v1+json"

var registryFigures = []figure{
	{work: registryWork, name: "empty registry adds MiB", quantile: 0.5, limit: 1, weirOnly: true},
	{work: registryWork, name: "registry adds MiB", quantile: 0.5, limit: 60, weirOnly: true},
	{work: registryWork, name: "register p99 ms", limit: 10, weirOnly: true},
	{work: registryWork, name: "CPU us/schema by id", limit: 100, weirOnly: true},
	{work: registryWork, name: "first schema after kill -9 ms", limit: 500, weirOnly: true},
}

// schemas measures a broker that is also a schema registry.
func (s *suite) schemas() error {
	return s.forEachBroker(func(name string) error {
		if name == "kafka" {
			return nil
		}
		without, err := s.measureEmptyBroker(name)
		if err != nil {
			return err
		}
		port, err := freePort()
		if err != nil {
			return err
		}
		address := fmt.Sprintf("127.0.0.1:%d", port)
		b, err := s.startBroker(name, "schema.registry.listeners="+address)
		if err != nil {
			return err
		}
		defer s.discard(b)
		r, err := measureRegistry(b, "http://"+address, s.count(10_000))
		if err != nil {
			return err
		}
		for _, figure := range []string{"empty registry adds MiB", "registry adds MiB"} {
			r[figure] -= without
		}
		s.addResult(registryWork, name, r)
		return nil
	})
}

// measureEmptyBroker returns the memory of a broker without a registry.
func (s *suite) measureEmptyBroker(name string) (float64, error) {
	b, err := s.startBroker(name)
	if err != nil {
		return 0, err
	}
	defer s.discard(b)
	time.Sleep(settlePause)
	return b.rss()
}

func measureRegistry(b *broker, url string, schemas int) (result, error) {
	time.Sleep(settlePause)
	empty, err := b.rss()
	if err != nil {
		return nil, err
	}
	latencies, err := registerSchemas(url, schemas)
	if err != nil {
		return nil, err
	}
	cpu, err := measureLookups(b, url, schemas)
	if err != nil {
		return nil, err
	}
	restart, err := measureRestart(b, "schema", func() error { return awaitSchema(url, schemas) })
	if err != nil {
		return nil, err
	}
	const first = "first schema after kill -9 ms"
	return result{
		"empty registry adds MiB": empty,
		"registry adds MiB":       restart["RSS MiB"],
		"register p99 ms":         quantile(latencies, 0.99),
		"CPU us/schema by id":     cpu,
		first:                     restart[first],
	}, nil
}

// registerSchemas registers schemas one after the other, and returns how long each request took.
func registerSchemas(url string, n int) ([]float64, error) {
	var latencies []float64
	for i := range n {
		body := formatRegistration(i)
		begin := time.Now()
		resp, err := http.Post(fmt.Sprintf("%s/subjects/topic%d-value/versions", url, i),
			registryType, strings.NewReader(body))
		if err := readOK(resp, err); err != nil {
			return nil, err
		}
		if i > 0 { // the first request opens the registry
			latencies = append(latencies, milliseconds(time.Since(begin)))
		}
	}
	return latencies, nil
}

// formatRegistration returns the body of a request that registers a schema with a number.
func formatRegistration(number int) string {
	text := fmt.Sprintf(`{"type":"record","name":"R%d","fields":[{"name":"id","type":"long"},`+
		`{"name":"customer","type":["null","string"],"default":null}]}`, number)
	return fmt.Sprintf(`{"schema":%q}`, text)
}

// measureLookups requests each schema by its id, and returns the broker's processor time for each
// request in microseconds.
func measureLookups(b *broker, url string, n int) (float64, error) {
	before, err := b.cpu()
	if err != nil {
		return 0, err
	}
	for id := 1; id <= n; id++ {
		if err := getSchema(url, id); err != nil {
			return 0, err
		}
	}
	after, err := b.cpu()
	return after.sub(before).total() / float64(n) * 1e6, err
}

func getSchema(url string, id int) error {
	return readOK(http.Get(fmt.Sprintf("%s/schemas/ids/%d", url, id)))
}

// awaitSchema returns when the registry returns a schema again.
func awaitSchema(url string, id int) (err error) {
	for range 10_000 {
		if err = getSchema(url, id); err == nil {
			return nil
		}
		time.Sleep(time.Millisecond) // the broker is starting
	}
	return err
}

// readOK reads a response, so that the connection can be used again.
func readOK(resp *http.Response, err error) error {
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", resp.Status, text)
	}
	return err
}
