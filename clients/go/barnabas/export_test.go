package barnabas

// WithRenewalAfter makes streams renew after this many bytes.
func WithRenewalAfter(bytes int) Option {
	return func(s *settings) error {
		s.renewAfterBytes = bytes
		return nil
	}
}
