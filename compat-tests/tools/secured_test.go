package tools

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"

	compat "weir/compat-tests"
)

// Each client logs in over TLS with each mechanism that it has.
func TestClientsLogIn(t *testing.T) {
	b := compat.StartSecured(t)
	topic := compat.CreateTopic(t, b.Broker, 1)
	node, python := install(t)
	for _, mechanism := range compat.Mechanisms {
		secret := compat.SecuredPassword
		if mechanism == "OAUTHBEARER" {
			secret = compat.UnsignedToken(compat.SecuredUser)
		}
		args := []string{b.SASLTLS, b.Files.CA, mechanism, compat.SecuredUser, secret}
		script := func(command, file, env string) func(t *testing.T) string {
			return func(t *testing.T) string {
				r := run(t, nil, "env", append([]string{env, command, filepath.Join("testdata", "secured", file)}, args...)...)
				return r.stdout + r.stderr
			}
		}
		for name, login := range map[string]func(t *testing.T) string{
			"kafka-python": script("python3", "login.py", "PYTHONPATH="+python),
			"kafkajs":      script("node", "login.js", "NODE_PATH="+node),
			"kcat":         func(t *testing.T) string { return kcatLogin(t, b, mechanism) },
			"Java":         func(t *testing.T) string { return javaLogin(t, b, mechanism) },
			"sarama":       func(t *testing.T) string { return saramaLogin(t, b, mechanism, secret) },
		} {
			t.Run(name+" "+mechanism, func(t *testing.T) {
				if b.IsKafka() && name == "kcat" && strings.HasPrefix(mechanism, "SCRAM") {
					t.Skip("Kafka refuses the SCRAM messages of librdkafka before 2.6.0")
				}
				if got := login(t); !strings.Contains(got, topic) {
					t.Errorf("no topic %s in:\n%s", topic, got)
				}
			})
		}
	}
}

func kcatLogin(t *testing.T, b *compat.Secured, mechanism string) string {
	args := []string{"-b", b.SASLTLS, "-L", "-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location=" + b.Files.CA, "-X", "sasl.mechanism=" + mechanism}
	if mechanism == "OAUTHBEARER" {
		args = append(args, "-X", "enable.sasl.oauthbearer.unsecure.jwt=true", "-X", "sasl.oauthbearer.config=principal="+compat.SecuredUser)
	} else {
		args = append(args, "-X", "sasl.username="+compat.SecuredUser, "-X", "sasl.password="+compat.SecuredPassword)
	}
	r := run(t, nil, "kcat", args...)
	return r.stdout + r.stderr
}

// javaLogin lists topics with one of Kafka's own tools and its --command-config.
func javaLogin(t *testing.T, b *compat.Secured, mechanism string) string {
	module := `scram.ScramLoginModule required username="` + compat.SecuredUser + `" password="` + compat.SecuredPassword + `";`
	switch mechanism {
	case "PLAIN":
		module = strings.Replace(module, "scram.Scram", "plain.Plain", 1)
	case "OAUTHBEARER":
		module = `oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="` + compat.SecuredUser + `";`
	}
	file := filepath.Join(t.TempDir(), "client.properties")
	text := "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=" + b.Files.CA + "\nsasl.mechanism=" + mechanism +
		"\nsasl.jaas.config=org.apache.kafka.common.security." + module + "\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	over := *b.Broker
	over.Addr = b.SASLTLS
	r := tryTool(t, &over, nil, "org.apache.kafka.tools.TopicCommand", "--list", "--command-config", file)
	return r.stdout + r.stderr
}

func saramaLogin(t *testing.T, b *compat.Secured, mechanism, secret string) string {
	config := sarama.NewConfig()
	config.Net.TLS.Enable, config.Net.TLS.Config = true, b.Files.Config(t, "")
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = true, sarama.SASLMechanism(mechanism)
	config.Net.SASL.User, config.Net.SASL.Password = compat.SecuredUser, secret
	config.Net.SASL.TokenProvider = token(secret)
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient {
		if mechanism == "SCRAM-SHA-256" {
			return &scramClient{hash: scram.SHA256}
		}
		return &scramClient{hash: scram.SHA512}
	}
	client, err := sarama.NewClient([]string{b.SASLTLS}, config)
	if err != nil {
		return err.Error()
	}
	defer client.Close()
	topics, err := client.Topics()
	if err != nil {
		return err.Error()
	}
	return strings.Join(topics, "\n")
}

// token is a sarama.AccessTokenProvider.
type token string

// Token implements sarama.AccessTokenProvider.
func (s token) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(s)}, nil
}

// scramClient is the sarama.SCRAMClient that its users have to bring.
type scramClient struct {
	hash scram.HashGeneratorFcn
	talk *scram.ClientConversation
}

// Begin implements sarama.SCRAMClient.
func (c *scramClient) Begin(user, password, authzID string) error {
	client, err := c.hash.NewClient(user, password, authzID)
	if err == nil {
		c.talk = client.NewConversation()
	}
	return err
}

// Step implements sarama.SCRAMClient.
func (c *scramClient) Step(challenge string) (string, error) { return c.talk.Step(challenge) }

// Done implements sarama.SCRAMClient.
func (c *scramClient) Done() bool { return c.talk.Done() }
