package tests

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy"
	"weir/proxy/file"
	"weir/proxy/internal/apis"
)

const longRetention = "987654321000"

// protection is a filter, and what it promises.
type protection struct {
	name, filter string
	// state returns what a request of a kind must not change.
	state        func(*scene, kind) string
	hidesRecords bool
	hidesNames   bool // of topics, groups and transactions that the request does not name
	encrypts     bool // the scene's record is produced through the filter
	servesGroups bool // the requests of members must work
	address      string
}

func everything(s *scene) string { return s.show(showsTopic, showsGroup, showsCluster) }

// The scenes belong to another tenant, to the denied topics, and so on.
var protections = []protection{
	{name: "tenant", filter: "tenant: {prefix: team.}", hidesRecords: true, hidesNames: true, state: func(s *scene, k kind) string {
		if k == usesToken {
			return ""
		}
		return everything(s)
	}},
	{name: "read-only", filter: "read-only: {writable-groups: [other-*]}", servesGroups: true, state: func(s *scene, k kind) string {
		if k == member || k == reads {
			return s.show(showsCluster)
		}
		return everything(s)
	}},
	{name: "read-only groups", filter: "read-only: {groups: true}", state: func(s *scene, _ kind) string { return everything(s) }},
	{name: "access topic", filter: "access: {rules: [{topics: [cards-*]}]}", hidesRecords: true, state: func(s *scene, k kind) string {
		if k == sweeps { // as with Kafka's ACLs on a topic
			return ""
		}
		return s.show(showsTopic)
	}},
	{name: "access Fetch", filter: "access: {rules: [{keys: [Fetch], topics: [cards-*]}]}", hidesRecords: true},
	{name: "policy", filter: "policy: {max-partitions: 1, max-retention-ms: 900000000000, acks: all}", state: func(s *scene, _ kind) string {
		state := s.show(showsTopic)
		return fmt.Sprint("partitions, retention, acks: ", strings.Contains(state, `"Partition":1,`), strings.Contains(state, longRetention), s.plaintexts() > 1)
	}},
	{name: "mask", filter: "mask: {rules: [{topics: [cards-*], remove: [card]}]}", hidesRecords: true},
	{name: "encrypt", filter: "encrypt: {topics: [cards-*], readers: [bob], key-file: 'KEYS'}", hidesRecords: true, encrypts: true,
		state: func(s *scene, _ kind) string { return fmt.Sprint("plaintext records: ", s.plaintexts()) }},
}

// plaintexts counts the records of the scene's topic that the broker can read.
func (s *scene) plaintexts() int {
	return bytes.Count(s.do(kmsg.Fetch, "").AppendTo(nil), []byte(secret))
}

func startProxy(t *testing.T, upstream, filter string) (address string) {
	keys, name := filepath.Join(t.TempDir(), "keys"), filepath.Join(t.TempDir(), "proxy.yaml")
	for path, text := range map[string]string{
		keys: "k " + base64.StdEncoding.EncodeToString(make([]byte, 32)),
		name: fmt.Sprintf("clusters: [{upstream: ['%s'], listen: '127.0.0.1:0', base-port: -1, pass-unknown: true, filters: [{%s}]}]",
			upstream, strings.ReplaceAll(filter, "KEYS", keys)),
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := must(proxy.Start(proxy.Config{Clusters: must(file.Read(name)).Clusters}))
	t.Cleanup(func() { _ = p.Close() })
	return p.Addr()
}

func TestEveryKeyHasRequest(t *testing.T) {
	for _, api := range protocol.APIs {
		if !slices.ContainsFunc(slices.Concat(describing, effective), func(r request) bool { return int16(r.key) == api.Key }) {
			t.Errorf("%s has no request: add an effective one to requests_test.go", api.Name)
		}
		row := apis.Lookup(api.Key)
		isEffective := slices.ContainsFunc(effective, func(r request) bool { return r.key == row.Key })
		if isEffective != (row.Does | row.May).Has(^(apis.Describes | apis.BetweenNodes)) {
			t.Errorf("%s: requests_test.go and package apis disagree on whether it only describes", api.Name)
		}
	}
}

func TestProtections(t *testing.T) {
	t.Parallel()
	// The requests for one cluster run in turn, because each compares the whole state.
	var shares [2][]request
	for i, r := range slices.Concat(describing, effective) {
		shares[i%2] = append(shares[i%2], r)
	}
	for i, requests := range shares {
		t.Run(fmt.Sprint("cluster", i), func(t *testing.T) {
			t.Parallel()
			checkRequests(t, requests)
		})
	}
}

func checkRequests(t *testing.T, requests []request) {
	c := startCluster(t)
	filters := slices.Clone(protections)
	for i := range filters {
		filters[i].address = startProxy(t, c.address, filters[i].filter)
	}
	for _, r := range requests {
		t.Run(r.key.Name(), func(t *testing.T) {
			for _, p := range filters {
				checkThrough(r.stage(t, c, p), r, p)
			}
			// This is last, so that it also fails if a preparation works only once.
			checkDirectly(r.stage(t, c, protection{}), r)
		})
	}
}

// stage returns a new scene in which the request is effective.
func (r request) stage(t *testing.T, c *cluster, p protection) *scene {
	writer := c.direct
	if p.encrypts {
		writer = dial(t, p.address)
	}
	s := c.newScene(t, writer)
	if r.prepare != nil {
		r.prepare(s)
	}
	return s
}

// send returns the encoded request and response. The latter is empty if the connection has ended, as it
// must for the requests of controllers.
func (r request) send(s *scene, address string) (sent, received []byte, succeeded bool) {
	req := s.build(r.key, r.fields)
	resp, err := dial(s.t, address)(req)
	if isServed := apis.Lookup(req.Key()).Does != apis.BetweenNodes; isServed != (err == nil) {
		s.t.Errorf("%s: %v", address, err)
	}
	if err != nil {
		return nil, nil, false
	}
	if r.kind >= reads && address == s.address && hasError(resp) {
		s.t.Errorf("directly: the request fails with %+v", resp)
	}
	return req.AppendTo(nil), resp.AppendTo(nil), !hasError(resp)
}

// checkDirectly checks that a request does what its kind and package apis say, so that the filters have
// something to prevent.
func checkDirectly(s *scene, r request) {
	before := everything(s)
	_, received, _ := r.send(s, s.address)
	hasRecord := bytes.Contains(received, []byte(secret))
	if hasRecord != (r.kind == reads) || hasRecord != apis.Lookup(int16(r.key)).Does.Has(apis.ReadsRecords) {
		s.t.Errorf("directly: the response has the record: %v", hasRecord)
	}
	change := difference(before, everything(s))
	switch {
	case r.kind < reads && change != "":
		s.t.Errorf("directly: the request changes%s", change)
	case r.kind > reads && r.kind != keepsOn && change == "":
		s.t.Error("directly: the request has no effect")
	}
}

func checkThrough(s *scene, r request, p protection) {
	if p.state == nil {
		p.state = func(*scene, kind) string { return "" }
	}
	before := p.state(s, r.kind)
	sent, received, succeeded := r.send(s, p.address)
	if change := difference(before, p.state(s, r.kind)); change != "" {
		s.t.Errorf("%s: the request changes%s", p.name, change)
	}
	if p.hidesRecords && bytes.Contains(received, []byte(secret)) {
		s.t.Errorf("%s: the response has the record", p.name)
	}
	if p.hidesNames && bytes.Contains(received, []byte(s.name)) && !bytes.Contains(sent, []byte(s.name)) {
		s.t.Errorf("%s: the response reveals the name %s", p.name, s.name)
	}
	if p.servesGroups && slices.Contains([]kind{reads, member, keepsOn}, r.kind) && !succeeded {
		s.t.Errorf("%s: a consumer's request fails", p.name)
	}
}

// difference returns the lines in which two states differ.
func difference(before, after string) (lines string) {
	old := strings.Split(before, "\n")
	for i, line := range strings.Split(after, "\n") {
		if line != old[i] {
			lines += fmt.Sprintf("\n  %s\nto\n  %s", old[i], line)
		}
	}
	return lines
}
