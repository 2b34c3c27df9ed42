package kubernetes

import (
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

// zone is the domain of the services in the namespace of the test.
const zone = "shop.svc.cluster.local."

// nameServer answers for the names of pods and services, as Kubernetes' DNS does.
type nameServer struct {
	mu      sync.Mutex
	records map[string][]netip.Addr // by full name, with a dot at the end
	failing atomic.Bool             // whether all queries get SERVFAIL
}

// startNameServer listens on port 53 of an address until the test ends.
func startNameServer(t testing.TB, address string) *nameServer {
	t.Helper()
	socket, err := net.ListenPacket("udp", net.JoinHostPort(address, "53"))
	if err != nil {
		t.Fatal(err)
	}
	s := &nameServer{records: map[string][]netip.Addr{}}
	done := make(chan struct{})
	t.Cleanup(func() {
		socket.Close()
		<-done
	})
	go func() {
		defer close(done)
		query := make([]byte, 1500)
		for {
			n, client, err := socket.ReadFrom(query)
			if err != nil {
				return // the test has ended
			}
			if answer := s.answer(query[:n]); answer != nil {
				_, _ = socket.WriteTo(answer, client) // a lost answer is asked for again
			}
		}
	}()
	return s
}

// setAddresses replaces the addresses of a service, or of a pod such as "weir-0.weir".
func (s *nameServer) setAddresses(name string, addresses ...netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records[name+"."+zone] = addresses
}

// answer returns the response to a query, or nil if the query cannot be read.
func (s *nameServer) answer(query []byte) []byte {
	var parser dnsmessage.Parser
	header, err := parser.Start(query)
	if err != nil {
		return nil
	}
	question, err := parser.Question()
	if err != nil {
		return nil
	}
	s.mu.Lock()
	addresses, known := s.records[strings.ToLower(question.Name.String())]
	s.mu.Unlock()
	reply := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: header.ID, Response: true, Authoritative: true},
		Questions: []dnsmessage.Question{question},
	}
	if !known || len(addresses) == 0 {
		reply.RCode = dnsmessage.RCodeNameError
	}
	if s.failing.Load() {
		reply.RCode = dnsmessage.RCodeServerFailure
	} else if question.Type == dnsmessage.TypeA {
		for _, address := range addresses {
			reply.Answers = append(reply.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET, TTL: 5},
				Body:   &dnsmessage.AResource{A: address.As4()},
			})
		}
	}
	packed, err := reply.Pack()
	if err != nil {
		return nil
	}
	return packed
}
