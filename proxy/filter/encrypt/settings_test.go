package encrypt

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"weir/protocol"
)

func TestCABundleOfAWS(t *testing.T) {
	server := httptest.NewTLSServer(&fakeKMS{})
	defer server.Close()
	setCredentials(t, "AKIDEXAMPLE")
	pointMetadataAt(t, server.URL)
	t.Setenv("AWS_CA_BUNDLE", saveFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))))
	mustProduce(t, startWith(t, Config{KMS: &KMSConfig{Key: "k", Region: "eu-west-1", Endpoint: server.URL}}, &memory{}), "t")
}

// The test compares addresses, and sends no request.
func TestFIPSEndpointOfAWS(t *testing.T) {
	const fips, usual = "https://kms-fips.us-east-1.amazonaws.com", "https://kms.us-east-1.amazonaws.com"
	for _, c := range []struct{ variable, profile, endpoint, want string }{
		{"true", "false", "", fips}, {"", "true", "", fips}, {"false", "true", "", usual},
		{"true", "true", "http://127.0.0.1:1", "http://127.0.0.1:1"},
	} {
		setCredentials(t, "AKIDEXAMPLE")
		t.Setenv("AWS_USE_FIPS_ENDPOINT", c.variable)
		t.Setenv("AWS_CONFIG_FILE", saveFile(t, "[default]\nuse_fips_endpoint = "+c.profile+"\n"))
		s, err := newKMSSource(KMSConfig{Key: "k", Region: "us-east-1", Endpoint: c.endpoint})
		if err != nil {
			t.Fatal(err)
		}
		if s.config.Endpoint != c.want {
			t.Errorf("%+v: %s", c, s.config.Endpoint)
		}
	}
}

// Credentials of the machine's role that KMS rejects are replaced, although the SDK has them cached.
func TestRejectedCredentialsOfInstanceRole(t *testing.T) {
	var issued atomic.Int32
	mux := http.NewServeMux()
	mux.Handle("/{$}", &fakeKMS{})
	mux.HandleFunc("/latest/api/token", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
		fmt.Fprint(w, "token")
	})
	const roles = "/latest/meta-data/iam/security-credentials/"
	mux.HandleFunc(roles, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "role") })
	mux.HandleFunc(roles+"role", func(w http.ResponseWriter, _ *http.Request) {
		id := "AKIDEXAMPLE"
		if issued.Add(1) == 1 {
			id = "AKIDREVOKED"
		}
		fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":"hush-session","Expiration":%q}`,
			id, time.Now().Add(6*time.Hour).Format(time.RFC3339))
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	setCredentials(t, "")
	pointMetadataAt(t, server.URL)
	t.Setenv("AWS_EC2_METADATA_DISABLED", "false")
	f := startWith(t, Config{KMS: &KMSConfig{Key: "k", Region: "eu-west-1", Endpoint: server.URL}}, &memory{})
	if _, _, err := f.keys.source.remote().login.get(); err != nil {
		t.Fatal(err)
	}
	mustProduce(t, f, "t")
}

// The name of an AWS role is not sent to Google as a token.
func TestFederationWithAWS(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) {
		t.Error("a request for", q.URL)
	}))
	defer server.Close()
	pointMetadataAt(t, server.URL)
	file := saveFile(t, fmt.Sprintf(`{"type": "external_account", "audience": "a", "token_url": %[1]q,
		"credential_source": {"environment_id": "aws1", "url": %[1]q}}`, server.URL))
	f := startWith(t, Config{Google: &GoogleConfig{
		Key: "projects/p/locations/l/keyRings/r/cryptoKeys/k", Endpoint: server.URL, Credentials: file,
	}}, &memory{})
	_, err := produce(f, "t")
	if got := fmt.Sprint(f.Warnings(), err); strings.Count(got, `environment_id "aws1"`) != 2 {
		t.Error("want the setting in a warning and in the error:", got)
	}
}

func TestUnsupportedSettingsOfAzure(t *testing.T) {
	for variables, want := range map[string]string{
		"":                                "",
		"IDENTITY_ENDPOINT IMDS_ENDPOINT": "IDENTITY_ENDPOINT (Azure Arc",
		"AZURE_CLIENT_CERTIFICATE_PATH":   "AZURE_CLIENT_CERTIFICATE_PATH",
		"AZURE_USERNAME":                  "AZURE_USERNAME",
		"MSI_ENDPOINT":                    "MSI_ENDPOINT",
		"IDENTITY_ENDPOINT IDENTITY_HEADER IDENTITY_SERVER_THUMBPRINT": "IDENTITY_SERVER_THUMBPRINT",
		// Azure's SDKs would not use the unsupported ones either.
		"IDENTITY_ENDPOINT IDENTITY_HEADER MSI_ENDPOINT":    "",
		"AZURE_CLIENT_SECRET AZURE_CLIENT_CERTIFICATE_PATH": "",
		"AZURE_FEDERATED_TOKEN_FILE IDENTITY_ENDPOINT":      "",
	} {
		t.Run(variables, func(t *testing.T) {
			withService(t, "azure", func(t *testing.T, s *troubledService) {
				for name := range strings.FieldsSeq(variables) {
					t.Setenv(name, s.url)
				}
				c := s.config("k")
				c.Azure.ClientSecretFile = ""
				got := strings.Join(s.startWith(c).Warnings(), "\n")
				if !strings.Contains(got, want) || (got == "") != (want == "") {
					t.Errorf("warnings %q, want %q", got, want)
				}
			})
		})
	}
}

// A request that was damaged on its way to Google says nothing about the record.
func TestChecksumErrorOfGoogle(t *testing.T) {
	runScene(t, "google", func(s scene) {
		f := s.start()
		client := f.keys.source.remote().client
		client.Transport = direct{http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, `{"error": {"status": "INVALID_ARGUMENT",
				"message": "The checksum in field ciphertext_crc32c did not match the data in field ciphertext."}}`)
		})}
		if code := f.reportFailure("t", 0, consume(f, "t", s.sealed)); code != protocol.KafkaStorageError {
			s.Error("the consumer gets", code)
		}
		client.Transport = direct{s.troubledService}
		idle(minPause)
		if err := consume(f, "t", s.sealed); err != nil {
			s.Error(err)
		}
	})
}
