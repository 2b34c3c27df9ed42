package main

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// bareName is the name of the bare server in the results, and its command: bench bare PORT DIR.
const bareName = "bare"

// barePartitions is the number of partitions of the bare server's only topic, steadyTopic.
const barePartitions = 12

// bareServer does the least that a broker in Go must do for a producer: one goroutine for each
// connection reads a request, appends its batches to files, and responds. It validates nothing, and
// has no offsets, indexes or producer state.
type bareServer struct {
	port  int
	files [barePartitions]*os.File
}

// startBare returns a running bare server.
func (s *suite) startBare() (*broker, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	b, err := placeBroker(bareName, s.dir)
	if err != nil {
		return nil, err
	}
	b.args = []string{self, bareName, strconv.Itoa(b.port), b.dir}
	if err := b.start(); err != nil {
		return nil, err
	}
	return b, awaitReady(b, "", 0)
}

func serveBare(port, dir string) error {
	l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", port))
	if err != nil {
		return err
	}
	s := &bareServer{port: l.Addr().(*net.TCPAddr).Port}
	for i := range s.files {
		s.files[i], err = os.OpenFile(filepath.Join(dir, strconv.Itoa(i)), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
		if err != nil {
			return err
		}
	}
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer conn.Close()
			if err := s.serve(conn); !errors.Is(err, io.EOF) {
				fmt.Fprintln(os.Stderr, err)
			}
		}()
	}
}

// serve trusts its client, which is the benchmark: headers are well-formed and have no tagged fields.
func (s *bareServer) serve(conn net.Conn) error {
	reader := bufio.NewReader(conn)
	var size [4]byte
	var in, out []byte
	for {
		if _, err := io.ReadFull(reader, size[:]); err != nil {
			return err
		}
		n := int(binary.BigEndian.Uint32(size[:]))
		in = slices.Grow(in[:0], n)[:n]
		if _, err := io.ReadFull(reader, in); err != nil {
			return err
		}
		request := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(in)))
		request.SetVersion(int16(binary.BigEndian.Uint16(in[2:])))
		body := in[10+binary.BigEndian.Uint16(in[8:]):] // after the client id
		out = append(append(out[:0], size[:]...), in[4:8]...)
		if request.IsFlexible() {
			body = body[1:]
			if request.Key() != int16(kmsg.ApiVersions) {
				out = append(out, 0)
			}
		}
		if err := request.ReadFrom(body); err != nil {
			return err
		}
		response, err := s.handle(request)
		if err != nil {
			return err
		}
		out = response.AppendTo(out)
		binary.BigEndian.PutUint32(out, uint32(len(out)-len(size)))
		if _, err := conn.Write(out); err != nil {
			return err
		}
	}
}

func (s *bareServer) handle(request kmsg.Request) (kmsg.Response, error) {
	response := request.ResponseKind()
	switch r := response.(type) {
	case *kmsg.ProduceResponse:
		topic := request.(*kmsg.ProduceRequest).Topics[0]
		r.Topics = []kmsg.ProduceResponseTopic{{TopicID: topic.TopicID}}
		for _, p := range topic.Partitions {
			if _, err := s.files[p.Partition].Write(p.Records); err != nil {
				return nil, err
			}
			appended := kmsg.NewProduceResponseTopicPartition()
			appended.Partition = p.Partition
			r.Topics[0].Partitions = append(r.Topics[0].Partitions, appended)
		}
	case *kmsg.ApiVersionsResponse:
		r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
			{ApiKey: int16(kmsg.Produce), MinVersion: 13, MaxVersion: 13},
			{ApiKey: int16(kmsg.Metadata), MaxVersion: 12},
			{ApiKey: int16(kmsg.InitProducerID), MaxVersion: 4},
		}
	case *kmsg.MetadataResponse:
		r.Brokers = []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: int32(s.port)}}
		topic := kmsg.MetadataResponseTopic{Topic: new(steadyTopic), TopicID: [16]byte{1}}
		for p := range int32(barePartitions) {
			topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: p})
		}
		r.Topics = append(r.Topics, topic)
	case *kmsg.InitProducerIDResponse:
		r.ProducerID = 1
	default:
		return nil, fmt.Errorf("the bare server does not serve %s", kmsg.NameForKey(request.Key()))
	}
	return response, nil
}
