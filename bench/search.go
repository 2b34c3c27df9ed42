package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"html"
	"io"
	"math"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// searches have the queries of the console's page of records. Only the oldest record matches, and a
// search begins with the newest.
var searches = []struct{ work, topic, query string }{
	{"search 100 B by key", searchedTopic, "key=customer-0"},
	{"search 100 B by text", searchedTopic, "text=atlantis"},
	{"search 100 B by fields", searchedTopic, byFields},
	{"search Avro by text", searchedAvro, "text=atlantis"},
	{"search Avro by fields", searchedAvro, byFields},
}

var byFields = "where=" + url.QueryEscape("total >= 0 and customer.city = Atlantis")

// searchFigures demand a million JSON records a second, and a fifth of that in Avro. The CPU time
// includes the broker's, because it runs the console.
func searchFigures() (all []figure) {
	for _, search := range searches {
		limit := 1.0
		if search.topic == searchedAvro {
			limit = 5
		}
		all = append(all,
			figure{work: search.work, name: "s/million records", limit: limit, weirOnly: true},
			figure{work: search.work, name: "CPU s/million records", limit: limit, weirOnly: true})
	}
	return all
}

const (
	searchedTopic = "searched"
	searchedAvro  = "searched-avro"
	orderSchema   = `{"type":"record","name":"Order","fields":[{"name":"order","type":"long"},` +
		`{"name":"total","type":"double"},{"name":"paid","type":"boolean"},{"name":"customer","type":` +
		`{"type":"record","name":"Customer","fields":[{"name":"name","type":"string"},` +
		`{"name":"city","type":["null","string"]}]}}]}`
)

// search measures the console's search for records.
func (s *suite) search() error {
	records := map[string]int{searchedTopic: s.count(3_000_000), searchedAvro: s.count(500_000)}
	var brokers []*broker
	consoles := map[*broker]string{}
	for _, name := range s.names {
		if name == "kafka" {
			continue
		}
		var urls [2]string
		for i := range urls {
			port, err := freePort()
			if err != nil {
				return err
			}
			urls[i] = fmt.Sprintf("http://127.0.0.1:%d", port)
		}
		b, err := s.startBroker(name, "http.listeners="+urls[0], "schema.registry.listeners="+urls[1])
		if err != nil {
			return err
		}
		defer s.discard(b)
		brokers, consoles[b] = append(brokers, b), urls[0]
		err = errors.Join(produceOrders(b, searchedTopic, records[searchedTopic], jsonOrder),
			produceOrders(b, searchedAvro, records[searchedAvro], avroOrder),
			readOK(http.Post(urls[1]+"/subjects/order/versions", registryType,
				strings.NewReader(fmt.Sprintf(`{"schema":%q}`, orderSchema)))))
		if err != nil {
			return err
		}
	}
	for _, search := range searches {
		err := s.takeTurns(brokers, search.work, func(b *broker, _ int) (result, error) {
			return measureSearch(b, consoles[b], search.topic, search.query, records[search.topic])
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// jsonOrder returns a value of 100 bytes.
func jsonOrder(i int, city string) []byte {
	return fmt.Appendf(nil, `{"order":%d,"total":%.2f,"paid":true,"customer":{"name":"Name %06d",`+
		`"city":%q}}`, 10_000_000+i, 100+float64(i%9000)/10, i%1_000_000, city)
}

// avroOrder returns the same value with orderSchema, which has the ID 1.
func avroOrder(i int, city string) []byte {
	text := func(b []byte, s string) []byte { return append(binary.AppendVarint(b, int64(len(s))), s...) }
	const paid, secondBranch = 1, 2
	b := binary.AppendVarint([]byte{0, 0, 0, 0, 1}, int64(10_000_000+i))
	b = binary.LittleEndian.AppendUint64(b, math.Float64bits(100+float64(i%9000)/10))
	b = text(append(b, paid), fmt.Sprintf("Name %06d", i%1_000_000))
	return text(append(b, secondBranch), city)
}

// produceOrders writes to a new topic with six partitions.
func produceOrders(b system, topic string, records int, value func(i int, city string) []byte) error {
	if err := createTopic(b, topic, 6); err != nil {
		return err
	}
	client, err := producer(b, topic)
	if err != nil {
		return err
	}
	defer client.Close()
	failure := kgo.AbortingFirstErrPromise(client)
	city := "Atlantis"
	for i := range records {
		r := &kgo.Record{Key: fmt.Appendf(nil, "customer-%d", i), Value: value(i, city)}
		client.Produce(context.Background(), r, failure.Promise())
		city = "New York"
	}
	return failure.Err()
}

// nextPage finds the address at which a search goes on.
var nextPage = regexp.MustCompile(`data-further="([^"]+)"|href="([^"]+)" rel="next"`)

// measureSearch opens the pages of a search until it has passed all records.
func measureSearch(b system, console, topic, query string, records int) (result, error) {
	m, err := beginMeasurement(b)
	if err != nil {
		return nil, err
	}
	found := false
	for path := "/topics/" + topic + "?" + query; path != ""; {
		page, err := getPage(console + path)
		if err != nil {
			return nil, err
		}
		if time.Since(m.start) > maxWait {
			return nil, fmt.Errorf("the search for %s has not ended after %v", query, maxWait)
		}
		found = found || strings.Contains(page, "Found 1 record")
		path = ""
		if next := nextPage.FindStringSubmatch(page); next != nil {
			path = html.UnescapeString(next[1] + next[2])
		}
	}
	if !found {
		return nil, fmt.Errorf("the search for %s has not found its record", query)
	}
	seconds := time.Since(m.start).Seconds()
	cpu, err := b.cpu()
	millions := float64(records) / 1e6
	return result{
		"s/million records":     seconds / millions,
		"CPU s/million records": cpu.sub(m.cpu).total() / millions,
	}, err
}

func getPage(address string) (string, error) {
	resp, err := http.Get(address)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", address, resp.Status)
	}
	return string(text), err
}
