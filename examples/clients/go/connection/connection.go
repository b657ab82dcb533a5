// Package connection opens connections, with the TLS settings and credentials from the environment (../../README.md#tls-and-authentication).
package connection

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
)

// Open calls grpc.NewClient with the credentials from the environment.
func Open(address string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	// These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways).
	options = append([]grpc.DialOption{
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			MinConnectTimeout: 4 * time.Second,
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
		}),
	}, options...)
	ca, certificate := os.Getenv("BARNABAS_CA"), os.Getenv("BARNABAS_CERTIFICATE")
	if ca == "" {
		return grpc.NewClient(address, append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))...)
	}
	trusted, err := os.ReadFile(ca)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(trusted)
	if certificate != "" {
		identity, err := tls.LoadX509KeyPair(certificate, certificate) // the file also contains the private key
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{identity}
	}
	options = append(options, grpc.WithTransportCredentials(credentials.NewTLS(config)))
	if token := os.Getenv("BARNABAS_TOKEN"); token != "" {
		options = append(options, grpc.WithPerRPCCredentials(header("Bearer "+token)))
	} else if login := os.Getenv("BARNABAS_LOGIN"); login != "" {
		options = append(options, grpc.WithPerRPCCredentials(header("Basic "+base64.StdEncoding.EncodeToString([]byte(login)))))
	}
	return grpc.NewClient(address, options...)
}

// The `authorization` header that is sent with every call.
type header string

func (h header) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": string(h)}, nil
}

func (header) RequireTransportSecurity() bool { return true }
