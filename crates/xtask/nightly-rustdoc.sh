#!/bin/sh
# rustdoc with its unstable options. If cargo itself saw this variable, it would compile the
# dependencies again.
RUSTC_BOOTSTRAP=1 exec rustdoc "$@"
