// TLS and every kind of credentials against a secured node.

package barnabas_test

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"barnabas.example/client/barnabas"
	"barnabas.example/client/barnabas/barnabastest"
)

const password = `a, "=secret" é`

// makeToken writes a JWKS file and returns a token that it verifies.
func makeToken(t *testing.T, file string) string {
	encode, key := base64.RawURLEncoding.EncodeToString, must(rsa.GenerateKey(rand.Reader, 2048))
	check(t, os.WriteFile(file, fmt.Appendf(nil, `{"keys":[{"kty":"RSA","e":"AQAB","n":%q}]}`, encode(key.N.Bytes())), 0o600))
	text := encode([]byte(`{"alg":"RS256"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":"ann","exp":%d}`, time.Now().Unix()+3600))
	digest := sha256.Sum256([]byte(text))
	return text + "." + encode(must(rsa.SignPKCS1v15(nil, key, crypto.SHA256, digest[:])))
}

func TestTheClientAuthenticates(t *testing.T) {
	folder := t.TempDir()
	cli := func(arguments ...string) {
		command := exec.Command("barnabas", arguments...)
		command.Dir, command.Stdin = folder, strings.NewReader(password+"\n")
		if output, err := command.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, output)
		}
	}
	cli("certs", "dev", "--client", "ann")
	token := makeToken(t, folder+"/jwks.json")
	secured := barnabastest.Start(t,
		"gateway.listeners=SECURE://127.0.0.1:0",
		"listener.security.protocol.map=SECURE:SASL_SSL,CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"ssl.keystore.location="+folder+"/certs/node.pem",
		"ssl.truststore.location="+folder+"/certs/ca.pem",
		"ssl.client.auth=requested",
		"barnabas.ssl.login.enable=true",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
		"sasl.oauthbearer.jwks.endpoint.url="+folder+"/jwks.json",
		"barnabas.sasl.plain.users=admin:secret",
	)
	profile := "security.protocol=SASL_SSL\nssl.truststore.location=certs/ca.pem\nsasl.username=admin\nsasl.password=secret\n"
	check(t, os.WriteFile(folder+"/admin.properties", []byte(profile+"bootstrap.servers="+secured.Address), 0o600))
	cli("--profile", "./admin.properties", "users", "set", "ann", "--mechanism", "SCRAM-SHA-256")
	cli("--profile", "./admin.properties", "users", "set", "ann", "--mechanism", "SCRAM-SHA-512")
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, secret, _ := r.BasicAuth(); secret != "secret" || r.FormValue("scope") != "log" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprintf(w, `{"access_token":%q,"expires_in":3600}`, token)
	}))
	defer provider.Close()
	ca := barnabas.WithCA(folder + "/certs/ca.pem")

	for name, option := range map[string]barnabas.Option{
		"plain":       barnabas.WithPlain("ann", password),
		"scram-256":   barnabas.WithScramSHA256("ann", password),
		"scram-512":   barnabas.WithScramSHA512("ann", password),
		"token":       barnabas.WithToken(token),
		"oauth":       barnabas.WithOAuthClientCredentials(provider.URL, "shop", "secret", "log"),
		"certificate": barnabas.WithClientCertificate(folder+"/certs/ann.pem", folder+"/certs/ann.pem"),
	} {
		t.Run(name, func(t *testing.T) {
			client := secured.Client(t, ca, option)
			fill(t, client, name, "hello")
			equal(t, texts(read(t, client, name)), []string{"hello"})
		})
	}

	for name, option := range map[string]barnabas.Option{
		"none":  ca,
		"plain": barnabas.WithPlain("ann", "guess"),
		"scram": barnabas.WithScramSHA512("ann", "guess"),
		"token": barnabas.WithToken("guess"),
		"oauth": barnabas.WithOAuthClientCredentials(provider.URL, "shop", "guess", "log"),
	} {
		t.Run("wrong "+name, func(t *testing.T) {
			client, ctx := secured.Client(t, ca, option), t.Context()
			second := func(_ any, err error) error { return err }
			for _, err := range []error{
				second(client.ListTopics(ctx)),
				second(must(client.NewProducer(barnabas.ProducerConfig{})).SendSync(ctx, message("a"))),
				second(collect(client.Read(ctx, barnabas.ReadConfig{Topic: "t"}))),
				second(collect(client.Consume(ctx, group("t")))),
				client.Work(ctx, barnabas.QueueConfig{Topics: []string{"t"}}, nil),
				client.Transform(ctx, barnabas.TransformConfig{Group: "g", Topics: []string{"t"}}, nil),
			} {
				is(t, err, barnabas.ErrAuthentication)
			}
		})
	}

	t.Run("a replaced CA file", func(t *testing.T) {
		other := t.TempDir()
		command := exec.Command("barnabas", "certs", "dev")
		command.Dir = other
		check(t, command.Run())
		client := secured.Client(t, barnabas.WithCA(other+"/certs/ca.pem"), barnabas.WithPlain("ann", password))
		check(t, os.WriteFile(other+"/certs/ca.pem", must(os.ReadFile(folder+"/certs/ca.pem")), 0o600))
		must(client.ListTopics(t.Context()))
	})

	t.Run("without TLS", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := secured.Client(t).ListTopics(ctx); err == nil || !strings.Contains(err.Error(), "WithTLS") {
			t.Fatalf("got %v, want a hint at TLS", err)
		}
	})
}
