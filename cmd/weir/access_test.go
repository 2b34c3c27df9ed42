//go:build unix

package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/net/httproute"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/services/console"
	"weir/services/registry"
	v2 "weir/services/rest/v2"
	v3 "weir/services/rest/v3"
)

// accessRow is a line of testdata/access.txt, which explains the fields.
type accessRow struct{ service, rule, method, target, body, want string }

var overridden = regexp.MustCompile(`\{(\w+)=([^}]*)\}`)

// String returns the service and the pattern.
func (r accessRow) String() string {
	path, _, _ := strings.Cut(overridden.ReplaceAllString(r.target, "{$1}"), "?")
	return strings.Replace(r.service, "exception", "broker", 1) + " " + strings.TrimPrefix(r.method+" "+path, "* ")
}

func readAccessRows() (rows []accessRow) {
	syntax := regexp.MustCompile(`^(open|user|owner|acl|change|some|node) +(\S+)(?: ([/\d]\S*))?(?: ([^=]\S*))?(?: => (.*))?$`)
	var service, prefix string
	var twins []accessRow
	for line := range strings.Lines(string(must(os.ReadFile("testdata/access.txt")))) {
		switch line = strings.TrimSpace(line); {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			service, prefix, _ = strings.Cut(strings.Trim(line, "[]"), " ")
			rows, twins = append(rows, twins...), nil
		default:
			m := syntax.FindStringSubmatch(line)
			if m == nil {
				panic("invalid row: " + line)
			}
			r := accessRow{service, m[1], m[2], prefix + m[3], m[4], m[5]}
			if rows = append(rows, r); service == "registry" && r.target != "/{$}" {
				r.target = "/contexts/{context}" + r.target
				twins = append(twins, r)
			}
		}
	}
	return append(rows, twins...)
}

// registeredRoutes returns all routes and tags, as accessRow.String names them.
func registeredRoutes(t *testing.T, proxy httproute.Router) (all []string) {
	embedded := listenForServices(t, io.Discard, "control.enable=true", "http.pprof.enable=true")
	pages := must(console.New(console.Config{Client: client.Properties{"bootstrap.servers": brokertest.Start(t).Addr()}}))
	defer pages.Close()
	for service, patterns := range map[string][]string{
		"console": pages.Routes(), "proxy": proxy.Routes(), "rest": append(v2.Routes(), v3.Routes()...),
		"registry": registry.New(registry.Config{}).(httproute.Router).Routes(),
	} {
		for _, p := range patterns {
			all = append(all, service+" "+p)
		}
	}
	for _, p := range embedded.Routes() {
		all = append(all, "broker "+p)
	}
	for _, tag := range protocol.PrivateTags {
		all = append(all, fmt.Sprint("tag ", tag.Key.Name(), " ", tag.Number))
	}
	return all
}

// TestAccess tries every HTTP route and private tag as each kind of user.
func TestAccess(t *testing.T) {
	t.Parallel()
	rows := readAccessRows()
	proxy, proxyURL := startProxyStatus(t)
	routes := registeredRoutes(t, proxy)
	for _, route := range routes {
		if !slices.ContainsFunc(rows, func(r accessRow) bool { return r.String() == route }) {
			t.Errorf("%s has no row: add one to testdata/access.txt", route)
		}
	}
	for _, r := range rows {
		if !slices.Contains(routes, r.String()) {
			t.Errorf("%s has a row, but is not registered", r)
		}
	}
	kinds := []struct {
		name string
		demands
	}{{"SASL", demands{password: true}}, {"mutual TLS", demands{certificate: true}}, {"both", demands{true, true}}}
	for i, kind := range kinds {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			f := newAccessFixture(t, kind.demands, len(rows), proxyURL)
			f.checkOthers(shareOf(rows, i, testenv.IfShort(len(kinds), 1)))
			// Broker 2 joins late, because a row might read from it before it has the previous row's change.
			var late []accessRow
			for _, r := range rows {
				if r.method == "Fetch" || strings.Contains(r.target, "{broker=2}") {
					late = append(late, r)
				} else {
					f.checkAllowed(r)
				}
			}
			f.addFollower()
			for _, r := range late {
				f.checkAllowed(r)
			}
		})
	}
}

// shareOf divides the rows among n fixtures, and returns those of fixture i. Every fixture also gets the
// first row of each service and rule.
func shareOf(rows []accessRow, i, n int) (share []accessRow) {
	seen := map[[2]string]bool{}
	for k, r := range rows {
		if kind := [2]string{r.service, r.rule}; !seen[kind] || k%n == i%n {
			seen[kind] = true
			share = append(share, r)
		}
	}
	return share
}

// checkOthers tries the rows as everybody but the super user, and checks that nothing changes.
func (f *accessFixture) checkOthers(rows []accessRow) {
	strangers := []*visitor{f.visitor("")}
	if f.password && f.certificate { // half of the super user's credentials
		strangers = append(strangers, f.visitor("admin"), f.visitor("admin"))
		strangers[1].login, strangers[2].tls.Certificates = nil, nil
	}
	revoked := f.revokedUser()
	before := f.state()
	for i, r := range rows {
		if r.service == "exception" {
			continue
		}
		for _, v := range strangers {
			f.checkLimited(r, v, false)
		}
		if r.rule == "some" {
			continue
		}
		f.checkLimited(r, revoked, !f.password)
		// Repeated denials are summarized, so each row has its own user.
		restricted, logged := f.visitor(restrictedName(i)), len(f.log())
		if f.checkLimited(r, restricted, true) && (r.rule == "acl" || r.rule == "change") {
			f.awaitAudit(r, logged, `access denied.* principal=User:`+restricted.name+` address=127\.0\.0\.1`)
		}
		restricted.http.CloseIdleConnections()
	}
	if after := f.state(); after != before {
		f.t.Errorf("denied requests have changed the cluster from\n%s\nto\n%s", before, after)
	}
	for _, service := range []string{"console", "registry", "rest", "metrics"} {
		if f.password {
			f.awaitAudit(accessRow{service: service}, 0, `authentication failed.*revoked.* listener=\S*`+service)
		}
	}
}

var (
	hiddenName = regexp.MustCompile(`hidden[-_][a-z]+`)
	// Forms, streams and Kafka's responses have their denials in the body.
	denialText = regexp.MustCompile(`^403|Your user lacks|"error_code":403|"ErrorCode":(29|30|31)\b`)
)

// checkLimited tries a row as a user without permissions, and reports whether the result is as expected.
func (f *accessFixture) checkLimited(r accessRow, v *visitor, isAuthenticated bool) (ok bool) {
	request, got := f.send(r, v)
	switch {
	case r.rule == "open" && (isAuthenticated || r.service != "tag"):
		ok = succeeded(r, got)
	case r.rule == "open": // unless TLS or SASL has failed before
		ok = succeeded(r, got) || got[:3] == "401"
	case !isAuthenticated || r.rule == "node":
		ok = got[:3] == "401"
	case r.rule == "user":
		ok = got[0] < '4' || strings.Contains(got, "does not have subject-level") // a context's config or mode
	case r.rule == "owner":
		ok = got[:3] == "404"
	default:
		ok = denialText.MatchString(got)
	}
	if !ok {
		f.t.Errorf("%s as %q breaks the rule %q: %s", r, v.name, r.rule, gist(got))
	}
	for _, name := range hiddenName.FindAllString(got, -1) {
		if !strings.Contains(request, name) {
			f.t.Errorf("%s shows %s to %q", r, name, v.name)
		}
	}
	return ok
}

// via has the end of a change's audit line, by the service of its row.
var via = map[string]string{"console": ` request=.* service=console`, "rest": ` request=.* service=rest`,
	"registry": ` request=.* service=registry`}

var kafkaError = regexp.MustCompile(`"ErrorCode":-?[1-9]\d*`)

func succeeded(r accessRow, got string) bool {
	isExpectedFailure := r.want != "" && strings.HasPrefix(got, r.want)
	return isExpectedFailure || got[0] < '4' && strings.Contains(got, r.want) && !denialText.MatchString(got)
}

// checkAllowed tries a row as the super user, or an exception as nobody.
func (f *accessFixture) checkAllowed(r accessRow) {
	v, logged := f.admin, len(f.log())
	if r.service == "exception" {
		v = f.alone.visitor("")
	}
	if r.rule == "node" {
		f.checkLimited(r, v, true)
	} else if _, got := f.send(r, v); !succeeded(r, got) {
		f.t.Errorf("%s as %q, want %q: %s", r, v.name, r.want, gist(got))
	} else if r.rule == "change" {
		f.awaitAudit(r, logged, `administrative change.* principal=User:admin address=127\.0\.0\.1.* result=ok`+via[r.service])
	}
}

func (f *accessFixture) awaitAudit(r accessRow, from int, line string) {
	pattern := regexp.MustCompile(line)
	testwait.Condition(f.t, fmt.Sprintf("%s logs %s", r, line), func() bool { return pattern.MatchString(f.log()[from:]) })
}

// gist shortens a response for a message.
func gist(response string) string {
	return fmt.Sprintf("%.300q", strings.Join(strings.Fields(regexp.MustCompile(`(?s)<head>.*<main|<[^>]*>`).ReplaceAllString(response, " ")), " "))
}

// send returns a row's request, and the response with its status in front.
func (f *accessFixture) send(r accessRow, v *visitor) (request, response string) {
	if r.service == "tag" {
		q := taggedRequest(r)
		return string(q.AppendTo(nil)), f.sendKafka(q, v)
	}
	method, body := strings.Replace(r.method, "*", "GET", 1), f.values.Replace(r.body)
	url := f.urls[r.service] + f.values.Replace(overridden.ReplaceAllString(r.target, "$2"))
	if r.target == "/control/" {
		method, url, body = "POST", f.alone.addresses["control_url"]+"/topics/create", `{"topic":"controlled"}`
	}
	if body == "{login}" {
		if body = "to=/"; v.login != nil {
			body += "&user=" + v.name + "&password=" + anyPassword
		}
	}
	status, text := v.do(method, url, body)
	return url + " " + body, fmt.Sprint(status, " ", text)
}

func taggedRequest(r accessRow) kmsg.Request {
	i := slices.IndexFunc(protocol.PrivateTags, func(t protocol.PrivateTag) bool { return t.Key.Name() == r.method })
	key, tag, value := protocol.PrivateTags[i].Key, uint32(must(strconv.Atoi(r.target))), []byte(strings.ReplaceAll(r.body, `\1`, "\x01"))
	q := key.Request()
	if key < 0 {
		q = kmsg.NewPtrFetchRequest()
	}
	for !q.IsFlexible() {
		q.SetVersion(q.GetVersion() + 1)
	}
	reflect.ValueOf(q).Elem().FieldByName("UnknownTags").Addr().Interface().(*kmsg.Tags).Set(tag, value)
	switch q := q.(type) {
	case *kmsg.ApiVersionsRequest:
		q.ClientSoftwareName, q.ClientSoftwareVersion = "test", "1"
	case *kmsg.DescribeGroupsRequest:
		q.Groups = []string{"hidden-group"}
	case *kmsg.DescribeLogDirsRequest:
		q.Version = 3 // the first with an error code
	case *kmsg.DescribeQuorumRequest:
		q.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	case *kmsg.FetchRequest: // as a follower, for which Read on the topic is not enough
		p := kmsg.NewFetchRequestTopicPartition()
		p.UnknownTags.Set(tag, value)
		q.ReplicaID, q.Topics = 2, []kmsg.FetchRequestTopic{{Topic: "visible", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		if key < 0 {
			q.ReplicaID, q.Topics[0].Topic = -1, "__consumer_offsets"
		}
	}
	return q
}

// sendKafka returns a response as JSON and as bytes. Its status is 401 for a closed connection, and 400
// for an error code. A client library would not send the APIs that the broker does not advertise.
func (f *accessFixture) sendKafka(q kmsg.Request, v *visitor) string {
	nc, err := v.dial(testwait.Context(f.t), "tcp", f.addresses["bootstrap_servers"])
	var size uint32
	if err == nil {
		defer nc.Close()
		_, _ = nc.Write(new(kmsg.RequestFormatter).AppendRequest(nil, q, 1)) // the read fails too
		err = binary.Read(nc, binary.BigEndian, &size)
	}
	if err != nil {
		return "401 " + err.Error()
	}
	body, resp := must(io.ReadAll(io.LimitReader(nc, int64(size))))[4:], q.ResponseKind()
	if q.Key() != kmsg.ApiVersions.Int16() {
		body = body[1:] // the header's tags
	}
	if err := resp.ReadFrom(body); err != nil {
		f.t.Fatal(err)
	}
	text := string(must(json.Marshal(resp))) + string(body)
	if code := kafkaError.FindString(text); code != "" {
		return "400 " + code + " " + text
	}
	return "200 " + text
}
