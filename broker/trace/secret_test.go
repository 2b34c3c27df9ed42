package trace

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTextHasNoSecrets(t *testing.T) {
	for name, value := range map[string]string{
		"listener.name.a.sasl.oauthbearer.assertion.private.key.passphrase": "hunter2",

		"confluent.basic.auth.user.info":       "ada:hunter2",
		"rsm.config.storage.aws.session.token": "hunter2",
		"confluent.schema.registry.url":        "http://ada:hunter2@registry",
	} {
		got := Text(&kmsg.AlterConfigsRequestResourceConfig{Name: name, Value: &value})
		if strings.Contains(got, "hunter2") || !strings.Contains(got, "hidden") {
			t.Error(got)
		}
	}
}
