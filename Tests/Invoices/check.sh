#!/bin/sh
# Fails if there is no invoice, or if two have the same number.
test -s "$CHAOS_FOLDER/invoices" && ! sort "$CHAOS_FOLDER/invoices" | uniq -d | sed 's/$/ was issued twice/' | grep .
