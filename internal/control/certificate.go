package control

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"resonate/pkg/fs/private"
)

// The file names of the certificate and its key. A user's own certificate has the same names.
const (
	certificateFolder = "tls"
	certificateName   = "cert.pem"
	keyName           = "key.pem"
)

// certificateYears is how long a generated certificate is valid. Only the user's own clients trust it.
const certificateYears = 10

// loadCertificate reads the certificate and key in dir. If dir is missing, it creates it with a self-signed
// certificate.
func loadCertificate(dir string) (*tls.Certificate, error) {
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		if err := makeCertificate(dir); err != nil {
			return nil, fmt.Errorf("create a certificate in %s: %w", dir, err)
		}
	}
	key := filepath.Join(dir, keyName)
	if st, err := os.Stat(key); err == nil && private.Ensure(key, st.Mode(), 0o007) != nil {
		return nil, fmt.Errorf("read the certificate's key: %s has mode %v, so other users can read it: run chmod 600 on it", key, st.Mode())
	}
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, certificateName), key)
	if err != nil {
		return nil, fmt.Errorf("read %s and %s: %w; replace them, or remove that directory to get a new certificate",
			filepath.Join(dir, certificateName), key, err)
	}
	return &pair, nil
}

// makeCertificate creates dir and its files atomically. It succeeds if another node has just done so.
func makeCertificate(dir string) error {
	certificate, key, err := newCertificate(time.Now())
	if err != nil {
		return err
	}
	if err := private.MkdirAll(filepath.Dir(dir)); err != nil {
		return err
	}
	fresh, err := os.MkdirTemp(filepath.Dir(dir), filepath.Base(dir)+".*") // mode 0700
	if err != nil {
		return err
	}
	defer os.RemoveAll(fresh)
	err = errors.Join(os.WriteFile(filepath.Join(fresh, certificateName), certificate, 0o644),
		os.WriteFile(filepath.Join(fresh, keyName), key, 0o600))
	if err != nil {
		return err
	}
	if err := os.Rename(fresh, dir); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// newCertificate returns a certificate for all names and addresses of this machine, and its key, both as PEM.
func newCertificate(now time.Time) (certificate, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	names, addresses := ownNames()
	sheet := &x509.Certificate{ // CreateCertificate picks a random serial number
		Subject: pkix.Name{CommonName: "resonate on " + names[len(names)-1]}, DNSNames: names, IPAddresses: addresses,
		NotBefore: now.Add(-24 * time.Hour), NotAfter: now.AddDate(certificateYears, 0, 0), // a client's clock may be behind
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, sheet, sheet, &private.PublicKey, private)
	if err != nil {
		return nil, nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), nil
}

// ownNames returns the names and addresses by which others may know this machine.
func ownNames() (names []string, addresses []net.IP) {
	names = []string{"localhost"}
	if host, err := os.Hostname(); err == nil && host != "" && host != "localhost" {
		names = append(names, host+".local", host)
	}
	addresses = []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	own, _ := net.InterfaceAddrs() // on failure, the names suffice
	for _, a := range own {
		if n, ok := a.(*net.IPNet); ok && n.IP.IsGlobalUnicast() {
			addresses = append(addresses, n.IP)
		}
	}
	return names, addresses
}

// fingerprint returns the hash of a certificate's key, in the form of curl's --pinnedpubkey (RFC 7469, 2.4).
func fingerprint(c *tls.Certificate) string {
	sum := sha256.Sum256(c.Leaf.RawSubjectPublicKeyInfo)
	return "sha256//" + base64.StdEncoding.EncodeToString(sum[:])
}
