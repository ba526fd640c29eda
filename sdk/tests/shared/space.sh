#!/bin/sh
df '@folder@/<ident>'
