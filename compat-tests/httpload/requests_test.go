package httpload

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"
)

const (
	mib       = 1 << 20
	restType  = "application/vnd.kafka.json.v2+json"
	plainREST = "application/vnd.kafka.v2+json"
	schemas   = 2000
)

// request sends one kind of request. It returns the status, or why there is none.
type request struct {
	name string
	send func(*target, *rand.Rand) string
}

var requests = []request{
	{"REST v2: large records", func(x *target, r *rand.Rand) string {
		return x.post(x.rest, "/topics/load"+fmt.Sprint(r.IntN(4)), restType, records(1000, 1+r.IntN(31*mib)), r)
	}},
	{"REST v2: tiny records", func(x *target, r *rand.Rand) string {
		return x.post(x.rest, "/topics/load0", restType, records(1, 1+r.IntN(2*mib)), r)
	}},
	{"REST v2: one record", func(x *target, r *rand.Rand) string {
		return x.post(x.rest, "/topics/load1", restType, records(1+r.IntN(30*mib), 1), r)
	}},
	{"REST v2: consumer", consume},
	{"REST v3: stream", func(x *target, r *rand.Rand) string {
		record := fmt.Sprintf(`{"value":{"type":"STRING","data":"%s"}}`, strings.Repeat("s", 1+r.IntN(mib)))
		return x.post(x.rest, x.v3("/topics/load2/records"), "application/json",
			[]byte(strings.Repeat(record, 1+r.IntN(20))), r)
	}},
	{"REST v3: half a record", func(x *target, r *rand.Rand) string {
		return x.stop(x.rest, x.v3("/topics/load2/records"), "application/json", 15*mib, r)
	}},
	{"REST v3: batch", func(x *target, r *rand.Rand) string {
		entry := `{"id":"%d","value":{"type":"STRING","data":"` + strings.Repeat("b", 1+r.IntN(70_000)) + `"}},`
		var entries strings.Builder
		for i := range 1 + r.IntN(100) {
			fmt.Fprintf(&entries, entry, i)
		}
		body := `{"entries":[` + strings.TrimSuffix(entries.String(), ",") + `]}`
		return x.post(x.rest, x.v3("/topics/load3/records:batch"), "application/json", []byte(body), r)
	}},
	{"REST v3: lists", func(x *target, r *rand.Rand) string {
		paths := []string{"/topics", "/topics/-/configs", "/brokers/-/configs", "/consumer-groups", "/acls"}
		return x.get(x.rest, x.v3(paths[r.IntN(len(paths))]), r)
	}},
	{"registry: large schema", func(x *target, r *rand.Rand) string {
		text := fmt.Sprintf(`{"type":"enum","name":"e","symbols":["%s"]}`, strings.Repeat(`a","a`, 1<<r.IntN(22)))
		body, _ := json.Marshal(map[string]string{"schema": text})
		if status := x.post(x.registry, "/subjects/large/versions", "application/json", body, r); status != "422" {
			return status
		}
		return "200 after all: a symbol twice is a mistake"
	}},
	{"registry: schema", func(x *target, r *rand.Rand) string {
		return x.post(x.registry, fmt.Sprintf("/subjects/s%d/versions", r.IntN(schemas)), "application/json",
			schema(r.IntN(5)), r)
	}},
	{"registry: lists", func(x *target, r *rand.Rand) string {
		return x.get(x.registry, []string{"/schemas", "/subjects", "/schemas?latestOnly=true"}[r.IntN(3)], r)
	}},
	{"console: pages", func(x *target, r *rand.Rand) string {
		paths := []string{"/", "/topics/load0", "/topics/load1?order=oldest", "/topics/packed", "/brokers", "/groups",
			"/schemas", "/topics/load2?text=nosuchtext", "/topics/load3/usage"}
		return x.get(x.pages, paths[r.IntN(len(paths))], r)
	}},
	{"console: saved file", func(x *target, r *rand.Rand) string {
		return x.get(x.pages, fmt.Sprintf("/topics/load%d/file?unreadable=skip", r.IntN(4)), r)
	}},
	{"console: form", func(x *target, r *rand.Rand) string {
		form := url.Values{"value": {strings.Repeat("f", 1+r.IntN(31*mib))}, "partition": {"0"}}
		if r.IntN(4) == 0 {
			form.Set("partition", "99") // the form comes back with what was typed
		}
		return x.post(x.pages, "/topics/load0/produce", "application/x-www-form-urlencoded", []byte(form.Encode()), r)
	}},
	{"metrics", func(x *target, r *rand.Rand) string { return x.get(x.pages, "/metrics", r) }},
	{"bodies that stop", func(x *target, r *rand.Rand) string {
		if r.IntN(2) == 0 {
			return x.stop(x.rest, "/topics/load0", restType, 30*mib, r)
		}
		return x.stop(x.registry, "/subjects/s/versions", "application/json", 15*mib, r)
	}},
}

func (x *target) v3(path string) string { return "/v3/clusters/" + x.cluster + path }

// records returns a body with at most length bytes, and at least one record.
func records(size, length int) []byte {
	record := `{"value":"` + strings.Repeat("r", size) + `"}`
	return []byte(`{"records":[` + record + strings.Repeat(","+record, length/(len(record)+1)) + `]}`)
}

func schema(version int) []byte {
	text := fmt.Sprintf(`{"type":"record","name":"r","fields":[{"name":"f","type":"int","default":%d,"doc":"%s"}]}`,
		version, strings.Repeat("d", 2000))
	body, _ := json.Marshal(map[string]string{"schema": text})
	return body
}

// post sends a body, sometimes without its length.
func (x *target) post(address, path, kind string, body []byte, r *rand.Rand) string {
	var in io.Reader = bytes.NewReader(body)
	if r.IntN(4) == 0 {
		in = io.MultiReader(in)
	}
	resp, err := x.client.Post("http://"+address+path, kind, in)
	return outcome(resp, err, r)
}

func (x *target) get(address, path string, r *rand.Rand) string {
	resp, err := x.client.Get("http://" + address + path)
	return outcome(resp, err, r)
}

// outcome reads an answer, or sometimes only its beginning.
func outcome(resp *http.Response, err error, r *rand.Rand) string {
	if err != nil {
		return shorten(err)
	}
	defer resp.Body.Close()
	if r.IntN(10) == 0 {
		time.Sleep(time.Duration(r.IntN(3000)) * time.Millisecond)
		return fmt.Sprint(resp.StatusCode, " left")
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return fmt.Sprint(resp.StatusCode, " ", shorten(err))
	}
	return fmt.Sprint(resp.StatusCode)
}

// shorten returns the end of an error, without addresses.
func shorten(err error) string {
	text := err.Error()
	return text[strings.LastIndex(text, ": ")+1:]
}

var stopped sync.WaitGroup

// stop sends the first half of a body, and nothing more until the server ends the connection or two
// minutes have passed. It does not wait for that.
func (x *target) stop(address, path, kind string, length int, r *rand.Rand) string {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return shorten(err)
	}
	half := bytes.Repeat([]byte("h"), r.IntN(length))
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute))
	_, err = fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n"+
		`{"records":[{"value":"%s`, path, kind, length, half)
	if err != nil {
		conn.Close()
		return "stopped" // the server has refused the rest
	}
	stopped.Go(func() {
		defer conn.Close()
		_, _ = io.Copy(io.Discard, conn)
	})
	return "stopped"
}

// consume reads the records of a topic with an instance of its own.
func consume(x *target, r *rand.Rand) string {
	group := fmt.Sprintf("/consumers/g%d", r.IntN(50))
	resp, err := x.client.Post("http://"+x.rest+group, plainREST,
		strings.NewReader(`{"format":"binary","auto.offset.reset":"earliest"}`))
	if err != nil {
		return shorten(err)
	}
	var created struct {
		ID string `json:"instance_id"`
	}
	_ = json.NewDecoder(resp.Body).Decode(&created) // without an instance, the next request fails
	resp.Body.Close()
	instance := group + "/instances/" + created.ID
	topic := []string{"load0", "load1", "load2", "packed"}[r.IntN(4)]
	if status := x.post(x.rest, instance+"/subscription", plainREST, []byte(`{"topics":["`+topic+`"]}`), r); status[0] != '2' {
		return status
	}
	result := ""
	for range 1 + r.IntN(5) {
		result = x.get(x.rest, instance+"/records?timeout=2000", r)
	}
	if r.IntN(5) > 0 { // else it is left to the time-out
		q, _ := http.NewRequest(http.MethodDelete, "http://"+x.rest+instance, nil)
		q.Header.Set("Content-Type", plainREST)
		if resp, err := x.client.Do(q); err == nil {
			resp.Body.Close()
		}
	}
	return result
}
