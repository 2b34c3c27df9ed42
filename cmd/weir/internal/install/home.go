package install

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// homeConfigs returns the files of config/. Scripts edit Kafka's files by key and value, and clean up
// its directories, so these have the same ids, ports and paths.
func homeConfigs() map[string]string {
	files := map[string]string{
		"producer.properties": "bootstrap.servers=localhost:9092\n",
		"consumer.properties": "bootstrap.servers=localhost:9092\ngroup.id=test-consumer-group\n",
	}
	const common = `controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
num.partitions=1
offsets.topic.replication.factor=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
`
	for name, own := range map[string]string{
		"server.properties": `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
inter.broker.listener.name=PLAINTEXT
log.dirs=/tmp/kraft-combined-logs
`,
		"broker.properties": `process.roles=broker
node.id=2
listeners=PLAINTEXT://localhost:9092
advertised.listeners=PLAINTEXT://localhost:9092
inter.broker.listener.name=PLAINTEXT
log.dirs=/tmp/kraft-broker-logs
`,
		"controller.properties": `process.roles=controller
node.id=1
listeners=CONTROLLER://:9093
advertised.listeners=CONTROLLER://localhost:9093
log.dirs=/tmp/kraft-controller-logs
`,
	} {
		text := "# For development, like Kafka's file: there is no authentication, and the data is in /tmp.\n" + own
		files[name] = text + "controller.quorum.bootstrap.servers=localhost:9093\n" + common
		// Scripts for Kafka 3 format these without --standalone.
		files["kraft/"+name] = text + "controller.quorum.voters=1@localhost:9093\n" + common
	}
	files["kraft/reconfig-server.properties"] = files["server.properties"] // for Kafka 3.9's quick start
	return files
}

// installConfigs writes those of homeConfigs that a directory does not have.
func installConfigs(dir string, out io.Writer) error {
	files, kept := homeConfigs(), 0
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
		if errors.Is(err, fs.ErrExist) {
			kept++
			continue
		}
		if err != nil {
			return err
		}
		_, err = f.WriteString(text)
		if err = errors.Join(err, f.Close()); err != nil {
			return errors.Join(err, os.Remove(path)) // the next run would keep a partial file
		}
	}
	_, err := fmt.Fprintf(out, "%d files written and %d kept in %s\n", len(files)-kept, kept, dir)
	return err
}
