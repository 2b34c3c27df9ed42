package policy

import (
	"encoding/binary"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/filter"
)

func begin(t *testing.T, c Config, key int16) *filter.Exchange {
	t.Helper()
	f, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	x := &filter.Exchange{Key: key}
	filter.NewChain(f).Begin(x)
	return x
}

func TestAddedPartitions(t *testing.T) {
	x := begin(t, Config{MaxPartitions: 10}, 37)
	r := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 11}, {Topic: "b", Count: 10}}}
	if own, err := x.Request(r); own != nil || err != nil || len(r.Topics) != 1 || x.Code != protocol.PolicyViolation {
		t.Error(own, err, r.Topics, x.Code)
	}
	resp := new(kmsg.CreatePartitionsResponse)
	if err := x.Response(resp); err != nil || len(resp.Topics) != 1 || resp.Topics[0].Topic != "a" || resp.Topics[0].ErrorCode != 44 {
		t.Errorf("%+v, %v", resp, err)
	}
}

// batch returns a record batch with a codec, with text that can be compressed.
func batch(codec byte) []byte { return batchOf(codec, strings.Repeat("one espresso, ", 20)) }

func batchOf(codec byte, body string) []byte {
	b := append(make([]byte, 61), body...)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	b[16], b[22] = 2, codec
	return b
}

func TestProduce(t *testing.T) {
	try := func(c Config, acks int16, records []byte) bool {
		r := &kmsg.ProduceRequest{Acks: acks, Topics: []kmsg.ProduceRequestTopic{{Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}}}}}
		_, err := begin(t, c, 0).Request(r)
		return err == nil
	}
	if try(Config{Acks: "all"}, 1, nil) || !try(Config{Acks: "all"}, -1, nil) {
		t.Error("acks=1 is accepted, or acks=all is refused")
	}
	zstd := Config{Compression: []string{"zstd"}}
	if try(zstd, 1, batch(0)) || try(zstd, 1, append(batch(4), batch(1)...)) || !try(zstd, 1, append(batch(4), batch(4)...)) || !try(zstd, 1, []byte{1, 2}) {
		t.Error("the codec of a batch is judged incorrectly")
	}
	// Clients that use zstd send such batches uncompressed.
	if !try(zstd, 1, batchOf(0, "short")) || !try(zstd, 1, batchOf(0, "")) || try(zstd, 1, append(batchOf(0, "short"), batch(0)...)) {
		t.Error("a batch is judged incorrectly that compression does not make smaller")
	}
	for n := range 70 { // truncate at every position
		b := append(batch(4), batch(4)...)[:n]
		b2 := append([]byte(nil), b...)
		if n > 12 {
			binary.BigEndian.PutUint32(b2[8:], 0xffffffff)
		}
		try(zstd, 1, b)
		try(zstd, 1, b2)
	}
	for _, c := range []Config{{Acks: "1"}, {Compression: []string{"x"}}, {Names: "("}, {MinPartitions: -1}} {
		if _, err := New(c); err == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
}

func TestUsers(t *testing.T) {
	f, err := New(Config{MaxPartitions: 3, Acks: "all", ExceptUsers: filter.Users{"ann"}})
	if err != nil {
		t.Fatal(err)
	}
	chain := filter.NewChain(f)
	for user, refused := range map[string]bool{"ann": false, "bob": true, "": true} {
		create := kmsg.NewPtrCreatePartitionsRequest()
		create.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: 9}}
		produce := kmsg.NewPtrProduceRequest()
		produce.Acks = 1
		for _, request := range []kmsg.Request{create, produce} {
			x := &filter.Exchange{Key: request.Key()}
			x.Client.Identify(filter.Identity{User: user})
			chain.Begin(x)
			if resp, err := x.Request(request); (resp != nil || err != nil) != refused {
				t.Errorf("%T of %q: %v, %v", request, user, resp, err)
			}
		}
	}
}
