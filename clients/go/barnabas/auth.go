// Credentials: PLAIN, SCRAM and OAuth.

package barnabas

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"hash"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	minIterations = 4096
	maxIterations = 16384
	forever       = 100 * 365 * 24 * time.Hour
)

type exchange func(*pb.AuthenticateRequest) (*pb.AuthenticateResponse, error)

// An authenticator returns the authorization header and its lifetime.
type authenticator func(context.Context, exchange) (string, time.Duration, error)

func withAuthenticator(a authenticator) Option {
	return func(s *settings) error {
		s.authenticator = a
		return nil
	}
}

// WithPlain authenticates with SASL PLAIN. The password is sent with every call, so use TLS.
func WithPlain(username, password string) Option {
	header := "Basic " + base64.StdEncoding.EncodeToString([]byte(username+":"+password))
	return withAuthenticator(func(context.Context, exchange) (string, time.Duration, error) {
		return header, forever, nil
	})
}

// WithScramSHA512 authenticates with SCRAM-SHA-512, and renews the session token before it expires.
func WithScramSHA512(username, password string) Option {
	return withAuthenticator(scram{"SCRAM-SHA-512", sha512.New, username, password}.authenticate)
}

// WithScramSHA256 authenticates with SCRAM-SHA-256, and renews the session token before it expires.
func WithScramSHA256(username, password string) Option {
	return withAuthenticator(scram{"SCRAM-SHA-256", sha256.New, username, password}.authenticate)
}

// WithToken authenticates with a fixed bearer token.
func WithToken(token string) Option {
	return WithTokenSource(func(context.Context) (string, error) { return token, nil })
}

// WithTokenSource authenticates with bearer tokens. The function is called about once a minute, and whenever a token
// is rejected. Its errors are retried.
func WithTokenSource(source func(context.Context) (string, error)) Option {
	return withAuthenticator(func(ctx context.Context, _ exchange) (string, time.Duration, error) {
		token, err := source(ctx)
		if err != nil {
			return "", 0, transient("NETWORK_EXCEPTION", "the token source failed: %v", err)
		}
		return "Bearer " + strings.TrimSpace(token), time.Minute, nil
	})
}

// WithOAuthClientCredentials gets tokens from an identity provider with the client credentials grant, and renews them.
func WithOAuthClientCredentials(tokenURL, clientID, clientSecret string, scopes ...string) Option {
	form := url.Values{"grant_type": {"client_credentials"}}
	if len(scopes) > 0 {
		form.Set("scope", strings.Join(scopes, " "))
	}
	return withAuthenticator(func(ctx context.Context, _ exchange) (string, time.Duration, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, tokenURL, strings.NewReader(form.Encode()))
		if err != nil {
			return "", 0, rejected("the token URL is not valid: %v", err)
		}
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.SetBasicAuth(url.QueryEscape(clientID), url.QueryEscape(clientSecret))
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return "", 0, transient("NETWORK_EXCEPTION", "cannot get a token: %v", err)
		}
		defer response.Body.Close()
		if code := response.StatusCode; code >= 500 || code == http.StatusRequestTimeout || code == http.StatusTooManyRequests {
			return "", 0, transient("NETWORK_EXCEPTION", "the token endpoint %s returned HTTP %d", tokenURL, code)
		} else if code != http.StatusOK {
			return "", 0, rejected("the token endpoint %s returned HTTP %d; check the client id, the secret and the scopes", tokenURL, code)
		}
		var body struct {
			AccessToken string      `json:"access_token"`
			ExpiresIn   json.Number `json:"expires_in"`
		}
		if json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&body) != nil || body.AccessToken == "" {
			return "", 0, transient("NETWORK_EXCEPTION", "the response of the token endpoint %s has no access token", tokenURL)
		}
		seconds, err := body.ExpiresIn.Float64()
		if err != nil {
			seconds = 60
		}
		return "Bearer " + body.AccessToken, time.Duration(seconds * float64(time.Second)), nil
	})
}

func rejected(format string, args ...any) error {
	return final("SASL_AUTHENTICATION_FAILED", format, args...)
}

// scram is the client side of RFC 5802, without channel binding.
type scram struct {
	mechanism          string
	hash               func() hash.Hash
	username, password string
}

func (s scram) sign(key []byte, text string) []byte {
	mac := hmac.New(s.hash, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

func (s scram) authenticate(_ context.Context, send exchange) (string, time.Duration, error) {
	nonce := rand.Text()
	first := "n=" + strings.NewReplacer("=", "=3D", ",", "=2C").Replace(s.username) + ",r=" + nonce
	challenge, err := send(&pb.AuthenticateRequest{Mechanism: s.mechanism, Message: "n,," + first})
	if err != nil {
		return "", 0, err
	}
	fields := map[string]string{}
	for part := range strings.SplitSeq(challenge.Message, ",") {
		name, value, _ := strings.Cut(part, "=")
		fields[name] = value
	}
	salt, err := base64.StdEncoding.DecodeString(fields["s"])
	iterations, _ := strconv.Atoi(fields["i"])
	if err != nil || !strings.HasPrefix(fields["r"], nonce) || iterations < minIterations || iterations > maxIterations {
		return "", 0, rejected("the server's SCRAM challenge is malformed or has an unsafe iteration count")
	}

	digest := s.hash()
	salted, err := pbkdf2.Key(s.hash, s.password, salt, iterations, digest.Size())
	if err != nil {
		return "", 0, rejected("cannot derive the SCRAM key: %v", err)
	}
	proof := s.sign(salted, "Client Key")
	digest.Write(proof)
	last := "c=biws,r=" + fields["r"]
	transcript := first + "," + challenge.Message + "," + last
	subtle.XORBytes(proof, proof, s.sign(digest.Sum(nil), transcript))
	last += ",p=" + base64.StdEncoding.EncodeToString(proof)
	request := &pb.AuthenticateRequest{Mechanism: s.mechanism, Message: last, State: challenge.State}
	response, err := send(request)
	if isRetriable(err) {
		// If the exchange started over, a round-robin proxy could send its second call to the same frozen gateway.
		response, err = send(request)
	}
	if err != nil {
		return "", 0, err
	}
	expected := "v=" + base64.StdEncoding.EncodeToString(s.sign(s.sign(salted, "Server Key"), transcript))
	if !hmac.Equal([]byte(response.Message), []byte(expected)) {
		return "", 0, rejected("the server's SCRAM signature is wrong; check that the address is the right one")
	}
	return "Bearer " + response.Token, time.Duration(response.LifetimeMs) * time.Millisecond, nil
}
