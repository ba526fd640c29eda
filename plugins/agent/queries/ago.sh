#!/bin/sh
# ago
date --utc --date='<ident> seconds ago' +%FT%TZ
