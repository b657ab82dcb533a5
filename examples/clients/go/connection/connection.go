// Package connection opens connections: plain ones, or with TLS and a login, as variables say (../../README.md#tls-and-authentication).
package connection

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"os"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Open is grpc.NewClient with the credentials that the variables give.
func Open(address string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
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
		own, err := tls.LoadX509KeyPair(certificate, certificate) // the file has the private key too
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{own}
	}
	options = append(options, grpc.WithTransportCredentials(credentials.NewTLS(config)))
	if token := os.Getenv("BARNABAS_TOKEN"); token != "" {
		options = append(options, grpc.WithPerRPCCredentials(header("Bearer "+token)))
	} else if login := os.Getenv("BARNABAS_LOGIN"); login != "" {
		options = append(options, grpc.WithPerRPCCredentials(header("Basic "+base64.StdEncoding.EncodeToString([]byte(login)))))
	}
	return grpc.NewClient(address, options...)
}

// What every call sends as `authorization`.
type header string

func (h header) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": string(h)}, nil
}

func (header) RequireTransportSecurity() bool { return true }
