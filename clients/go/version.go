package kahuna

// Version is the release of this client. It is written by clients/generate.py.
const Version = "0.5.0"
