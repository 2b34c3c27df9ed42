package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	weirtest "weir/testing/go"
)

// job is a command. Its methods panic after an error.
type job struct {
	ctx              context.Context
	stop             func()
	id, topic        string
	bootstrap        []string
	txn, once, quick bool
}

func (j job) say(event string) { fmt.Println(j.id, event) }

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func configure[T any](j job, config *T) *T {
	if j.quick {
		return weirtest.Quick(config)
	}
	return config
}

var clients = map[string]struct{ produce, consume func(job) }{
	"franz-go": {job.franzProduce, job.franzConsume},
	"sarama":   {job.saramaProduce, job.saramaConsume},
	"kafka-go": {job.kafkaGoProduce, job.kafkaGoConsume},
}

func main() {
	if os.Args[1] == "kfake" {
		must(kfake.NewCluster(kfake.Ports(must(strconv.Atoi(os.Args[2]))),
			kfake.AllowAutoTopicCreation(), kfake.DefaultNumPartitions(1)))
		select {}
	}
	stops := map[string]func(){}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		words := strings.Fields(in.Text())
		id, command := words[0], words[1]
		if command == "stop" {
			stops[id]()
			continue
		}
		j := job{id: id, topic: words[2], bootstrap: os.Args[2:], quick: words[3] == "quick",
			txn: strings.HasSuffix(command, "-txn"), once: command != "subscribe"}
		j.ctx, j.stop = context.WithCancel(context.Background())
		stops[id] = j.stop
		run := clients[os.Args[1]].consume
		if strings.HasPrefix(command, "produce") {
			run = clients[os.Args[1]].produce
		}
		go func() {
			defer func() {
				if p := recover(); p != nil {
					j.say(fmt.Sprint("error ", p))
				}
			}()
			run(j)
			j.say("closed")
		}()
	}
}

func (j job) franzClient(opts ...kgo.Opt) *kgo.Client {
	if d := weirtest.QuickInterval; j.quick {
		opts = append(opts, kgo.AutoCommitInterval(d), kgo.HeartbeatInterval(d), kgo.MetadataMinAge(d))
	}
	return must(kgo.NewClient(append(opts, kgo.SeedBrokers(j.bootstrap...))...))
}

func (j job) franzProduce() {
	opts := []kgo.Opt{kgo.AllowAutoTopicCreation()}
	if j.txn {
		opts = append(opts, kgo.TransactionalID(j.topic))
	}
	c := j.franzClient(opts...)
	defer c.Close()
	if j.txn {
		check(c.BeginTransaction())
	}
	j.say("ready")
	check(c.ProduceSync(j.ctx, &kgo.Record{Topic: j.topic, Value: []byte("x")}).FirstErr())
	if j.txn {
		check(c.EndTransaction(j.ctx, kgo.TryCommit))
	}
	j.say("sent")
}

func (j job) franzConsume() {
	opts := []kgo.Opt{kgo.ConsumerGroup(j.topic), kgo.ConsumeTopics(j.topic),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			if len(partitions[j.topic]) > 0 {
				j.say("assigned")
			}
		})}
	if j.txn {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	c := j.franzClient(opts...)
	defer c.Close()
	for j.ctx.Err() == nil {
		if c.PollFetches(j.ctx).NumRecords() == 0 {
			continue
		}
		if j.say("received"); j.once {
			check(c.CommitUncommittedOffsets(j.ctx))
			j.say("committed")
			return
		}
	}
}

func (j job) saramaProduce() {
	config := configure(j, sarama.NewConfig())
	config.Producer.Return.Successes = true
	if j.txn {
		config.Producer.Transaction.ID, config.Producer.Idempotent = j.topic, true
		config.Producer.RequiredAcks, config.Net.MaxOpenRequests = sarama.WaitForAll, 1
	}
	p := must(sarama.NewSyncProducer(j.bootstrap, config))
	defer p.Close()
	if j.txn {
		check(p.BeginTxn())
	}
	j.say("ready")
	_, _, err := p.SendMessage(&sarama.ProducerMessage{Topic: j.topic, Value: sarama.StringEncoder("x")})
	check(err)
	if j.txn {
		check(p.CommitTxn())
	}
	j.say("sent")
}

func (j job) saramaConsume() {
	config := configure(j, sarama.NewConfig())
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	if j.txn {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	group := must(sarama.NewConsumerGroup(j.bootstrap, j.topic, config))
	defer group.Close()
	for j.ctx.Err() == nil {
		if err := group.Consume(j.ctx, []string{j.topic}, j); j.ctx.Err() == nil {
			check(err)
		}
	}
}

// Setup, Cleanup and ConsumeClaim implement sarama.ConsumerGroupHandler.
func (j job) Setup(s sarama.ConsumerGroupSession) error {
	if len(s.Claims()[j.topic]) > 0 {
		j.say("assigned")
	}
	return nil
}

func (job) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (j job) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case m, ok := <-claim.Messages():
			if !ok {
				return nil
			}
			j.say("received")
			if s.MarkMessage(m, ""); j.once {
				s.Commit()
				j.say("committed")
				j.stop()
			}
		case <-s.Context().Done():
			return nil
		}
	}
}

func (j job) kafkaGoProduce() {
	// The default transport would keep connections and metadata from one test to the next.
	transport := configure(j, &kafka.Transport{})
	defer transport.CloseIdleConnections()
	w := configure(j, &kafka.Writer{Addr: kafka.TCP(j.bootstrap...), Topic: j.topic, AllowAutoTopicCreation: true,
		Transport: transport})
	defer w.Close()
	j.say("ready")
	check(w.WriteMessages(j.ctx, kafka.Message{Value: []byte("x")}))
	j.say("sent")
}

func (j job) kafkaGoConsume() {
	config := kafka.ReaderConfig{Brokers: j.bootstrap, GroupID: j.topic, Topic: j.topic,
		Logger: kafka.LoggerFunc(func(format string, _ ...any) { // it has no rebalance listener
			if strings.HasPrefix(format, "initializing kafka reader for partition") {
				j.say("assigned")
			}
		})}
	r := kafka.NewReader(*configure(j, &config))
	defer r.Close()
	for {
		m, err := r.FetchMessage(j.ctx)
		if j.ctx.Err() != nil {
			return
		}
		check(err)
		j.say("received")
		check(r.CommitMessages(context.Background(), m)) // ReadMessage's automatic commit
		if j.once {
			j.say("committed")
			return
		}
	}
}
