package main

import (
	"context"
	"fmt"
	"html"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// searches have the queries of the console's page of records. Only the oldest record matches, and a
// search begins with the newest.
var searches = []struct{ work, query string }{
	{"search 100 B by key", "key=customer-0"},
	{"search 100 B by text", "text=atlantis"},
	{"search 100 B by fields", "where=" + url.QueryEscape("total >= 0 and customer.city = Atlantis")},
}

// searchFigures demand a million records a second. The processor time includes that of the broker,
// which runs the console.
func searchFigures() (all []figure) {
	for _, search := range searches {
		all = append(all,
			figure{work: search.work, name: "s/million records", limit: 1, weirOnly: true},
			figure{work: search.work, name: "CPU s/million records", limit: 1, weirOnly: true})
	}
	return all
}

const searchedTopic = "searched"

// search measures the console's search for records.
func (s *suite) search() error {
	for _, name := range s.names {
		if name == "kafka" {
			continue
		}
		if err := s.measureConsole(name); err != nil {
			return err
		}
	}
	return nil
}

func (s *suite) measureConsole(name string) error {
	port, err := freePort()
	if err != nil {
		return err
	}
	address := fmt.Sprintf("127.0.0.1:%d", port)
	b, err := s.startBroker(name, "http.listeners="+address)
	if err != nil {
		return err
	}
	defer s.discard(b)
	records := s.count(3_000_000)
	if err := produceOrders(b, records); err != nil {
		return err
	}
	for _, search := range searches {
		err := s.takeTurns([]*broker{b}, search.work, func(b *broker, _ int) (result, error) {
			return measureSearch(b, "http://"+address, search.query, records)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// produceOrders writes values in JSON of 100 bytes to a new topic with six partitions.
func produceOrders(b system, records int) error {
	if err := createTopic(b, searchedTopic, 6); err != nil {
		return err
	}
	client, err := producer(b, searchedTopic)
	if err != nil {
		return err
	}
	defer client.Close()
	failure := kgo.AbortingFirstErrPromise(client)
	city := "Atlantis"
	for i := range records {
		value := fmt.Appendf(nil, `{"order":%d,"total":%.2f,"paid":true,"customer":{"name":"Name %06d",`+
			`"city":%q}}`, 10_000_000+i, 100+float64(i%9000)/10, i%1_000_000, city)
		r := &kgo.Record{Key: fmt.Appendf(nil, "customer-%d", i), Value: value}
		client.Produce(context.Background(), r, failure.Promise())
		city = "New York"
	}
	return failure.Err()
}

// nextPage finds the address at which a search goes on.
var nextPage = regexp.MustCompile(`data-further="([^"]+)"|href="([^"]+)" rel="next"`)

// measureSearch opens the pages of a search until it has passed all records.
func measureSearch(b system, console, query string, records int) (result, error) {
	m, err := beginMeasurement(b)
	if err != nil {
		return nil, err
	}
	found := false
	for path := "/topics/" + searchedTopic + "?" + query; path != ""; {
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
