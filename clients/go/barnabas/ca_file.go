// Trusting the CAs of a file that may be replaced.

package barnabas

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net"
	"os"

	"google.golang.org/grpc/credentials"
)

func readCAs(file string) (*x509.CertPool, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, cannot("read the CA file", err)
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(data) {
		return nil, invalid("the CA file %s contains no PEM certificate", file)
	}
	return pool, nil
}

// currentCAs reads the CA file, if there is one, for every handshake. A tls.Config has no callback for its roots.
type currentCAs struct {
	credentials.TransportCredentials
	config *tls.Config
	file   string
	logger *slog.Logger
}

func (c currentCAs) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	config := c.config.Clone()
	if c.file != "" {
		if pool, err := readCAs(c.file); err == nil {
			config.RootCAs = pool
		} else {
			c.logger.Warn("Failed to reload the CA file; using the CAs that it had at startup", "error", err)
		}
	}
	return credentials.NewTLS(config).ClientHandshake(ctx, authority, conn)
}

func (c currentCAs) Clone() credentials.TransportCredentials {
	c.TransportCredentials = c.TransportCredentials.Clone()
	return c
}
