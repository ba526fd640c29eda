#!/bin/sh
# links
# The client answers from its memory. Other files in these folders have a password.
cd '<path:/>/.meta/graphs/active' || exit
grep -H . ./*-client-*/options/remote-host ./*-client-*/options/remote-subvolume && grep -H ^connected ./*-client-*/private
