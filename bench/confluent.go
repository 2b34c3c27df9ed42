package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// confluentHome is the folder of Confluent Platform.
var confluentHome string

const (
	confluentTopic = "Beside Confluent's registry and REST proxy"
	registryLoad   = "registry"
	restLoad       = "REST proxy"
)

var confluentFigures = slices.Concat(
	figuresBesideConfluent(registryLoad, "registrations", "schemas by id"),
	figuresBesideConfluent(restLoad, "records in", "records out"),
)

func figuresBesideConfluent(work string, loads ...string) (all []figure) {
	for _, load := range loads {
		all = append(all,
			figure{work: work, name: load + "/s", quantile: 0.5, ratio: 3, higherIsBetter: true},
			figure{work: work, name: load + ": CPU us each", quantile: 0.5})
	}
	return append(all, figure{work: work, name: "RSS MiB", quantile: 1, ratio: 0.1})
}

// confluent measures the schema registry and the REST proxy as processes of their own. The
// results of Confluent's programs are stored under the name kafka.
func (s *suite) confluent() error {
	if confluentHome == "" || earlierBinary != "" {
		return fmt.Errorf("%w: it needs -confluent, without -before", errSkipped)
	}
	cluster, err := s.startBroker("weir")
	if err != nil {
		return err
	}
	defer s.discard(cluster)
	if err := s.compareRegistries(cluster); err != nil {
		return err
	}
	return s.compareRESTProxies(cluster)
}

// httpService describes a program that serves HTTP, in Weir and in Confluent Platform.
type httpService struct {
	work     string
	command  string // of Weir
	script   string // of Confluent
	settings func(name string) []string
	turn     func(server *broker, run int) (result, error)
}

// warmUps is the number of runs until the JVM has compiled the code that the load uses.
const warmUps = 3

// compareServers starts a service of each maker, and lets them take turns.
func (s *suite) compareServers(service httpService) error {
	var servers []*broker
	for _, name := range s.names {
		server, err := s.startServer(name, service)
		if err != nil {
			return err
		}
		defer s.discard(server)
		servers = append(servers, server)
	}
	for run := range warmUps + s.runs {
		for _, server := range orderOfRun(servers, run) {
			r, err := service.turn(server, run)
			if err == nil {
				r["RSS MiB"], err = server.rss()
			}
			if err != nil {
				return fmt.Errorf("%s of %s: %w", service.work, server.name, err)
			}
			if run >= warmUps {
				s.addResult(service.work, server.name, r)
			}
		}
	}
	return nil
}

// startServer returns when the server accepts connections. Both programs get the same file.
func (s *suite) startServer(name string, service httpService) (*broker, error) {
	server, err := placeBroker(name, s.dir)
	if err != nil {
		return nil, err
	}
	file := filepath.Join(server.dir, "server.properties")
	lines := append(service.settings(name), "listeners=http://"+server.addr(), "host.name=127.0.0.1")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o644); err != nil {
		return nil, err
	}
	server.args = []string{"bin/weir", service.command, file}
	if name == "kafka" {
		server.args = []string{filepath.Join(confluentHome, "bin", service.script), file}
	}
	if err := server.start(); err != nil {
		return nil, err
	}
	return server, poll(server, func(*wire) (bool, error) { return true, nil })
}

// measureHTTP runs a load of n items over some connections, and adds its figures to r.
func measureHTTP(
	r result, load string, server *broker, n, conns int, work func(*httpConn, int) error,
) error {
	m, err := beginMeasurement(server)
	if err != nil {
		return err
	}
	if err := withHTTPConns(server.addr(), conns, work); err != nil {
		return fmt.Errorf("%s: %w", load, err)
	}
	r[load+"/s"] = float64(n) / time.Since(m.start).Seconds()
	cpu, err := server.cpu()
	r[load+": CPU us each"] = cpu.sub(m.cpu).total() / float64(n) * 1e6
	return err
}

const httpClients = 4

func (s *suite) compareRegistries(cluster *broker) error {
	return s.compareServers(httpService{
		work:    registryLoad,
		command: "registry",
		script:  "schema-registry-start",
		settings: func(name string) []string {
			return []string{
				"kafkastore.bootstrap.servers=PLAINTEXT://" + cluster.addr(),
				"kafkastore.topic=_schemas_" + name,
				"schema.registry.group.id=" + name,
			}
		},
		turn: s.useRegistry,
	})
}

// useRegistry registers new schemas, and reads each of them 20 times.
func (s *suite) useRegistry(server *broker, run int) (result, error) {
	const reads = 20
	n := s.count(2000)
	first := run * n
	r := result{}
	err := measureHTTP(r, "registrations", server, n, 1, func(c *httpConn, _ int) (err error) {
		for i := first; i < first+n && err == nil; i++ {
			path := fmt.Sprintf("/subjects/topic%d-value/versions", i)
			_, err = c.call("POST", path, registryType, formatRegistration(i))
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	lookUp := func(c *httpConn, client int) (err error) {
		for i := client; i < reads*n && err == nil; i += httpClients {
			_, err = c.call("GET", fmt.Sprint("/schemas/ids/", first+i%n+1), registryType, "")
		}
		return err
	}
	return r, measureHTTP(r, "schemas by id", server, reads*n, httpClients, lookUp)
}

const (
	restType   = "application/vnd.kafka.v2+json"
	recordType = "application/vnd.kafka.json.v2+json"
	perRequest = 100
)

func (s *suite) compareRESTProxies(cluster *broker) error {
	return s.compareServers(httpService{
		work:    restLoad,
		command: "rest",
		script:  "kafka-rest-start",
		settings: func(string) []string {
			// The load has no schemas. The default would be some registry of this machine.
			return []string{"bootstrap.servers=" + cluster.addr(),
				"schema.registry.url=http://" + cluster.addr()}
		},
		turn: func(server *broker, run int) (result, error) {
			topic := fmt.Sprintf("%s-%d", server.name, run)
			if err := createTopic(cluster, topic, 6); err != nil {
				return nil, err
			}
			return s.useRESTProxy(server, topic)
		},
	})
}

// useRESTProxy writes records in JSON to a topic, and reads them.
func (s *suite) useRESTProxy(server *broker, topic string) (result, error) {
	requests := s.count(750)
	n := requests * httpClients * perRequest
	bodies := formatRecordBodies()
	r := result{}
	write := func(c *httpConn, client int) (err error) {
		for i := 0; i < requests && err == nil; i++ {
			body := bodies[(i*httpClients+client)%len(bodies)]
			_, err = c.call("POST", "/topics/"+topic, recordType, body)
		}
		return err
	}
	if err := measureHTTP(r, "records in", server, n, httpClients, write); err != nil {
		return nil, err
	}
	return r, measureHTTP(r, "records out", server, n, 1, func(c *httpConn, _ int) error {
		return consumeOverHTTP(c, topic, n)
	})
}

// formatRecordBodies returns the bodies of requests whose records all differ, because equal records
// would compress unusually well.
func formatRecordBodies() (bodies []string) {
	const noteBytes = 64
	for notes := range slices.Chunk(payload[:100*perRequest*noteBytes], perRequest*noteBytes) {
		var records []string
		for note := range slices.Chunk(notes, noteBytes) {
			records = append(records, `{"value":{"id":1234567,"paid":true,"note":"`+string(note)+`"}}`)
		}
		bodies = append(bodies, `{"records":[`+strings.Join(records, ",")+`]}`)
	}
	return bodies
}

// consumeOverHTTP reads n records with a new consumer. The time limit of a request is short,
// because Confluent's proxy always waits for it unless the response is full.
func consumeOverHTTP(c *httpConn, topic string, n int) error {
	group := "/consumers/" + topic
	instance := group + "/instances/a"
	const settings = `{"name":"a","format":"json","auto.offset.reset":"earliest"}`
	if _, err := c.call("POST", group, restType, settings); err != nil {
		return err
	}
	_, err := c.call("POST", instance+"/subscription", restType, `{"topics":["`+topic+`"]}`)
	for got := 0; got < n && err == nil; {
		var records []byte
		records, err = c.call("GET", instance+"/records?timeout=50&max_bytes=1000000", recordType, "")
		got += bytes.Count(records, []byte(`"offset":`))
	}
	if err == nil {
		_, err = c.call("DELETE", instance, restType, "")
	}
	return err
}
