#!/bin/sh
# usage
@kubectl@ --kubeconfig @kubeconfig@ --request-timeout=5s get --raw '/api/v1/nodes/<ident>/proxy/stats/summary'
