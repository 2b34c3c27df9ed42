package tools

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// txnTool is a run of kafka-transactions.
type txnTool struct {
	Streams
	kafka *client.Client
	args  map[string]*flags.Argument // of the sub-command
}

// txnCommands are the sub-commands.
var txnCommands = map[string]func(*txnTool, context.Context) error{
	"list": (*txnTool).list, "describe": (*txnTool).describe, "describe-producers": (*txnTool).producers,
	"abort": (*txnTool).abort, "find-hanging": (*txnTool).findHanging, "forceTerminateTransaction": (*txnTool).
			terminate,
}

func runTransactions(ctx context.Context, args []string, s Streams) int {
	p := flags.NewParser("kafka-transactions.sh",
		"Shows the transactions of the cluster, and finds and aborts those that hang.").FailAfterHelp()
	p.Option("-v", "--version").Prints(release + "\n").Help("Print the version.")
	config := p.Option("--command-config").Named("FILE").Help("A properties file for the admin client.")
	server := p.Option("--bootstrap-server").Named("host:port").Required().
		Help("The brokers to connect to first, as host:port,host:port.")
	options := txnOptions(p.CommandsNamed("COMMAND"))
	if code, done := p.Run(args, s.Out, s.Err); done {
		return code
	}
	t := &txnTool{Streams: s, args: options[p.Chosen()]}
	settings, err := loadClient(config.Text())
	if err != nil {
		return s.misuse(because("Failed to load admin client properties", err))
	}
	settings["bootstrap.servers"] = server.Text()
	if t.kafka, err = client.New(settings, client.Admin, s.Err); err == nil {
		defer t.kafka.Close()
		err = txnCommands[p.Chosen()](t, ctx)
	}
	if err != nil {
		return s.misuse(err)
	}
	return 0
}

// txnOptions declares the sub-commands, and returns their options by their names.
func txnOptions(p *flags.Parser) map[string]map[string]*flags.Argument {
	all := map[string]map[string]*flags.Argument{}
	command := func(name, help string) func(flag, help string) *flags.Argument {
		c := p.Command(name, help)
		all[name] = map[string]*flags.Argument{}
		return func(flag, help string) *flags.Argument {
			a := c.Option(flag).Help(help)
			all[name][strings.TrimLeft(flag, "-")] = a
			return a
		}
	}
	o := command("list", "list transactions")
	o("--duration-filter", "Show only transactions that are open for more than this many milliseconds.").Long()
	o("--transactional-id-pattern", "Show only transactional ids that match this regular expression.")
	o = command("describe", "describe the state of an active transactional-id")
	o("--transactional-id", "The transactional id.").Required()
	o = command("describe-producers", "describe the states of active producers for a topic partition")
	o("--broker-id", "Query this broker instead of the leader.").Integer()
	o("--topic", "The topic.").Required()
	o("--partition", "The partition.").Integer().Required()
	o = command("abort", "abort a hanging transaction (requires administrative privileges)")
	o("--topic", "The topic.").Required()
	o("--partition", "The partition.").Integer().Required()
	o("--start-offset", "The first offset of the transaction. Brokers since Kafka 3.0 need no more.").Long()
	o("--producer-id", "The producer id, for older brokers.").Long()
	o("--producer-epoch", "The producer epoch, for older brokers.").Short()
	o("--coordinator-epoch", "The coordinator epoch, for older brokers.").Integer()
	o = command("find-hanging", "find hanging transactions")
	o("--broker-id", "Search only the replicas of this broker.").Integer()
	o("--max-transaction-timeout", "The longest transaction timeout of any producer, in minutes. Younger "+
		"transactions do not hang.").Integer().Default("15")
	o("--topic", "Search only this topic.")
	o("--partition", "Search only this partition of --topic.").Integer()
	o = command("forceTerminateTransaction", "Force abort an ongoing transaction on transactionalId (requires "+
		"administrative privileges)")
	o("--transactionalId", "The transactional id.").Required()
	return all
}

// because returns the error of an operation that has failed, as Kafka's tool prints it.
func because(what string, err error) error {
	return errors.New(what + ": " + err.Error() + ". Enable debug logging for additional detail.")
}

func (t *txnTool) partition() client.TopicPartition {
	return client.TopicPartition{Topic: t.args["topic"].Text(), Partition: int32(t.args["partition"].Int())}
}

func (t *txnTool) list(ctx context.Context) error {
	f := client.TransactionFilter{Duration: -1}
	if a := t.args["duration-filter"]; a.Given() {
		f.Duration = a.Int()
	}
	if a := t.args["transactional-id-pattern"]; a.Given() {
		pattern := a.Text()
		f.Pattern = &pattern
	}
	all, err := t.kafka.ListTransactions(ctx, f)
	if err != nil {
		return because("Failed to list transactions", err)
	}
	var rows [][]string
	for _, txn := range all {
		rows = append(rows, []string{txn.ID, strconv.Itoa(int(txn.Coordinator)), strconv.FormatInt(txn.Producer, 10),
			txn.State})
	}
	t.printTable([]string{"TransactionalId", "Coordinator", "ProducerId", "TransactionState"}, rows)
	return nil
}

func (t *txnTool) describe(ctx context.Context) error {
	id := t.args["transactional-id"].Text()
	txn, err := t.kafka.DescribeTransaction(ctx, id)
	if err != nil {
		return because("Failed to describe transaction state of transactional-id `"+id+"`", err)
	}
	started, duration := "None", "None"
	if txn.Started >= 0 {
		started = strconv.FormatInt(txn.Started, 10)
		duration = strconv.FormatInt(time.Now().UnixMilli()-txn.Started, 10)
	}
	var partitions []string
	for _, p := range txn.Partitions {
		partitions = append(partitions, p.String())
	}
	t.printTable([]string{"CoordinatorId", "TransactionalId", "ProducerId", "ProducerEpoch", "TransactionState",
		"TransactionTimeoutMs",
		"CurrentTransactionStartTimeMs", "TransactionDurationMs", "TopicPartitions"},
		[][]string{{strconv.Itoa(int(txn.Coordinator)), id, strconv.FormatInt(txn.Producer, 10),
			strconv.Itoa(int(txn.ProducerEpoch)), txn.State,
			strconv.Itoa(int(txn.TimeoutMillis)), started, duration, strings.Join(partitions, ",")}})
	return nil
}

func (t *txnTool) producers(ctx context.Context) error {
	p := t.partition()
	position := "leader"
	var broker *int32
	if a := t.args["broker-id"]; a.Given() {
		id := int32(a.Int())
		broker = &id
		position = "broker " + a.Text()
	}
	all, err := t.kafka.DescribeProducers(ctx, []client.TopicPartition{p}, broker)
	if err != nil {
		return because(fmt.Sprintf("Failed to describe producers for partition %s on %s", p, position), err)
	}
	var rows [][]string
	for _, r := range all[p] {
		open := "None"
		if r.CurrentTxnStartOffset >= 0 {
			open = strconv.FormatInt(r.CurrentTxnStartOffset, 10)
		}
		rows = append(rows, []string{strconv.FormatInt(r.ProducerID, 10), strconv.Itoa(int(r.ProducerEpoch)),
			strconv.Itoa(int(max(r.CoordinatorEpoch, -1))),
			strconv.Itoa(int(r.LastSequence)), strconv.FormatInt(r.LastTimestamp, 10), open})
	}
	t.printTable([]string{"ProducerId", "ProducerEpoch", "LatestCoordinatorEpoch", "LastSequence", "LastTimestamp",
		"CurrentTransactionStartOffset"}, rows)
	return nil
}

func (t *txnTool) abort(ctx context.Context) error {
	a := client.Abort{At: t.partition(), Producer: t.args["producer-id"].Int(),
		ProducerEpoch:    int16(t.args["producer-epoch"].Int()),
		CoordinatorEpoch: int32(max(0, t.args["coordinator-epoch"].Int()))}
	switch start := t.args["start-offset"]; {
	case start.Given():
		producers, err := t.kafka.DescribeProducers(ctx, []client.TopicPartition{a.At}, nil)
		if err != nil {
			return because("Failed to validate producer state for partition "+a.At.String(), err)
		}
		found := false
		for _, p := range producers[a.At] {
			if p.CurrentTxnStartOffset >= 0 && p.CurrentTxnStartOffset == start.Int() {
				found = true
				a.Producer, a.ProducerEpoch, a.CoordinatorEpoch = p.ProducerID, int16(p.ProducerEpoch),
					max(0, p.CoordinatorEpoch)
				break
			}
		}
		if !found {
			return fmt.Errorf("Could not find any open transactions starting at offset %d on partition %s",
				start.Int(), a.At)
		}
	case !t.args["producer-id"].Given():
		return errors.New("The transaction to abort must be identified either with --start-offset (for brokers on " +
			"3.0 or above) or with " +
			"--producer-id, --producer-epoch, and --coordinator-epoch (for older brokers)")
	case !t.args["producer-epoch"].Given():
		return errors.New("Missing required argument --producer-epoch")
	case !t.args["coordinator-epoch"].Given():
		return errors.New("Missing required argument --coordinator-epoch")
	}
	if err := t.kafka.AbortTransaction(ctx, a); err != nil {
		return because("Failed to abort transaction "+a.String(), err)
	}
	return nil
}

func (t *txnTool) terminate(ctx context.Context) error {
	id := t.args["transactionalId"].Text()
	if err := t.kafka.TerminateTransaction(ctx, id); err != nil {
		return because("Failed to force terminate transactionalId `"+id+"`", err)
	}
	return nil
}
