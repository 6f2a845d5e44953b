// Judges checkpoints, receipts and consistency proofs with the code of Go's checksum database.
//
// It reads the cases of tests/integration/api/audit/reference_verifiers as JSON, and answers each with one line: "accepted", or why not.
package main

import (
	"bufio"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"
)

type Case struct {
	Kind         string
	Keys         []string
	File         []byte
	Older, Newer string
}

var receiptForm = regexp.MustCompile(`(?s)^c2sp\.org/tlog-proof@v1\nextra ([^\n]*)\nindex ([0-9]+)\n((?:[^\n]+\n)*)\n(.*)$`)
var eventForm = regexp.MustCompile(`^(\{.*),"prev_hash":"([0-9a-f]{64})","hash":"([0-9a-f]{64})"\}$`)

// open returns the tree of a checkpoint of which every signature is valid.
func open(checkpoint string, keys note.Verifiers) (tlog.Tree, error) {
	opened, err := note.Open([]byte(checkpoint), keys)
	if err != nil {
		return tlog.Tree{}, err
	}
	if len(opened.UnverifiedSigs) > 0 {
		return tlog.Tree{}, errors.New("a signature is of an unknown key")
	}
	// The library reads only its own origin.
	_, rest, _ := strings.Cut(opened.Text, "\n")
	return tlog.ParseTree([]byte("go.sum database tree\n" + rest))
}

func hashes(lines string) ([]tlog.Hash, error) {
	var all []tlog.Hash
	for lines != "" {
		var line string
		line, lines, _ = strings.Cut(lines, "\n")
		hash, err := tlog.ParseHash(line)
		if err != nil {
			return nil, err
		}
		all = append(all, hash)
	}
	return all, nil
}

// entry recomputes the hash of the event in the extra data of a receipt.
func entry(extra string) ([]byte, error) {
	text, err := base64.StdEncoding.DecodeString(extra)
	event := eventForm.FindStringSubmatch(string(text))
	if err != nil || event == nil {
		return nil, errors.New("the extra data is no event")
	}
	previous, _ := hex.DecodeString(event[2])
	hash := sha256.Sum256(append(previous, event[1]+"}"...))
	if hex.EncodeToString(hash[:]) != event[3] {
		return nil, errors.New("the event has another hash")
	}
	return hash[:], nil
}

func first(all ...error) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}

func checkReceipt(receipt string, keys note.Verifiers) error {
	parts := receiptForm.FindStringSubmatch(receipt)
	if parts == nil {
		return errors.New("the file is no tlog-proof")
	}
	record, badRecord := entry(parts[1])
	index, badIndex := strconv.ParseInt(parts[2], 10, 64)
	path, badPath := hashes(parts[3])
	tree, badTree := open(parts[4], keys)
	return first(badRecord, badIndex, badPath, badTree, tlog.CheckRecord(path, tree.N, tree.Hash, index, tlog.RecordHash(record)))
}

func check(it Case) error {
	var verifiers []note.Verifier
	for _, key := range it.Keys {
		verifier, err := note.NewVerifier(key)
		if err != nil {
			return err
		}
		verifiers = append(verifiers, verifier)
	}
	keys := note.VerifierList(verifiers...)
	switch it.Kind {
	case "Checkpoint":
		_, err := open(string(it.File), keys)
		return err
	case "Receipt":
		return checkReceipt(string(it.File), keys)
	default:
		proof, badProof := hashes(string(it.File))
		older, badOlder := open(it.Older, keys)
		newer, badNewer := open(it.Newer, keys)
		return first(badProof, badOlder, badNewer, tlog.CheckTree(proof, newer.N, newer.Hash, older.N, older.Hash))
	}
}

func main() {
	out := bufio.NewWriter(os.Stdout)
	defer out.Flush()
	for cases := json.NewDecoder(os.Stdin); cases.More(); {
		var it Case
		if err := cases.Decode(&it); err != nil {
			log.Fatal(err)
		}
		if err := check(it); err != nil {
			fmt.Fprintf(out, "%q\n", err)
		} else {
			fmt.Fprintln(out, "accepted")
		}
	}
}
