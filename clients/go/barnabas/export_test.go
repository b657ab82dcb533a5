package barnabas

// WithRenewalAfter makes streams renew after this many bytes.
func WithRenewalAfter(bytes int) Option {
	return func(s *settings) error {
		s.renewAfterBytes = bytes
		return nil
	}
}

// RegisteredProducers returns how many producers the client refers to.
func RegisteredProducers(c *Client) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.producers)
}
