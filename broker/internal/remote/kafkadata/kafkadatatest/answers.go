package kafkadatatest

import (
	"bytes"
	"encoding/json"
	"testing"
)

// Answers is what Kafka answered about a sample when it was started on a copy. Kafka 0.10 could not
// be asked for settings, users, ACLs, quotas and transactions: see ReadSettings.
type Answers struct {
	Topics       []Topic
	Partitions   []Partition // without those of internal topics
	Records      []Record    // without markers of transactions
	Offsets      []Offset
	Settings     []Setting
	Users        []User
	ACLs         []ACL
	Quotas       []Quota
	Transactions []Transaction
	Features     string // as Kafka's Java client prints them
}

// Topic is a topic.
type Topic struct {
	Topic      string
	Partitions int
	ID         string // in base 64; all zero before Kafka 2.8
	Internal   bool
}

// Partition has the offsets of a partition.
type Partition struct {
	Topic      string
	Partition  int32
	Start, End int64
	LastStable int64
}

// Record is a record of a partition.
type Record struct {
	Topic      string
	Partition  int32
	Offset     int64
	Epoch      *int32
	Timestamp  int64
	Type       string // of the timestamp: CreateTime, LogAppendTime or NoTimestampType
	Key, Value *string
	Headers    [][2]*string
	Committed  bool // whether consumers with read_committed get the record
}

// Offset is an offset that a group has committed.
type Offset struct {
	Group     string
	Topic     string
	Partition int32
	Offset    int64
	Epoch     *int32
	Metadata  string
}

// Setting is a setting that somebody has changed.
type Setting struct {
	Of      string // TOPIC, BROKER, …
	Name    string
	Setting string
	Value   string
	Source  string
}

// User is a SCRAM user.
type User struct {
	Name       string
	Mechanism  string
	Iterations int
	Password   string
}

// ACL is an entry of an access control list.
type ACL struct {
	Type, Name, Pattern   string
	Principal, Host       string
	Operation, Permission string
}

// Quota has limits for clients, as Kafka's Java client prints them.
type Quota struct{ Entity, Limits string }

// Transaction is the state of a transactional id.
type Transaction struct {
	ID       string
	Producer int64
	State    string
}

// ReadAnswers returns what Kafka answered about a sample.
func ReadAnswers(t testing.TB, name string) *Answers {
	t.Helper()
	a := new(Answers)
	for line := range bytes.Lines(readFile(t, name+".jsonl")) {
		if err := a.addLine(line); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
	}
	return a
}

func (a *Answers) addLine(line []byte) error {
	var kind struct{ Kind, Levels string }
	if err := json.Unmarshal(line, &kind); err != nil {
		return err
	}
	switch kind.Kind {
	case "topic":
		return appendDecoded(&a.Topics, line)
	case "partition":
		return appendDecoded(&a.Partitions, line)
	case "record":
		return appendDecoded(&a.Records, line)
	case "group":
		return appendDecoded(&a.Offsets, line)
	case "setting":
		return appendDecoded(&a.Settings, line)
	case "user":
		return appendDecoded(&a.Users, line)
	case "acl":
		return appendDecoded(&a.ACLs, line)
	case "quota":
		return appendDecoded(&a.Quotas, line)
	case "transaction":
		return appendDecoded(&a.Transactions, line)
	}
	a.Features = kind.Levels
	return nil
}

func appendDecoded[T any](all *[]T, line []byte) error {
	var x T
	err := json.Unmarshal(line, &x)
	*all = append(*all, x)
	return err
}

// ReadSettings returns what the command-line tools of Kafka 0.10 printed about settings, users,
// ACLs and quotas of both of its samples.
func ReadSettings(t testing.TB) string {
	t.Helper()
	return string(readFile(t, "kafka-0.10.2.2-zookeeper.settings"))
}
