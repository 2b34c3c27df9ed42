package registry

import (
	"bytes"
	"strings"
	"testing"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

// JavaScript has never seen the data key, so it can get it only from the restarted broker.
func TestEncryptedFieldSurvivesKill(t *testing.T) {
	t.Setenv("LOCAL_SECRET", "the secret of the test")
	python, javascript := clients.Serializers[0], clients.Serializers[1]
	b := compat.Start(t, "schema.registry.listeners="+compat.FreeAddress(t))
	c, setup := cluster{broker: b, url: registryOf(t, b)}, samples("")[0].Setup
	setup.URL = c.url
	setup.Schema = strings.Replace(setup.Schema, `"name":"email"`, `"name":"email","confluent:tags":["PII"]`, 1)
	setup.RuleSet = []byte(`{"domainRules":[{"name":"encrypt","kind":"TRANSFORM","mode":"WRITEREAD","type":"ENCRYPT","tags":["PII"],
		"params":{"encrypt.kek.name":"customers","encrypt.kms.type":"local-kms","encrypt.kms.key.id":"key"},"onFailure":"ERROR,ERROR"}]}`)
	record := must(python.Start(t, "", "")(setup, clients.Serialized{Value: []byte(customer)}))(t)
	if bytes.Contains(record.Data, []byte("ann@example.com")) {
		t.Fatalf("the field is not encrypted: %q", record.Data)
	}
	c.produce(t, setup.Topic, record)
	b.Kill(t)
	b.Restart(t)
	checkRead(t, javascript.Start(t, "", ""), setup, c.consume(t, setup.Topic, 0), customer)
}
