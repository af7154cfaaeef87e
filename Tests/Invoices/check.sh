#!/bin/sh
# The check for the Invoices example. Fails if no invoice was issued, or if an invoice number was issued twice.
test -s "$CHAOS_FOLDER/invoices" && ! sort "$CHAOS_FOLDER/invoices" | uniq -d | sed 's/$/ was issued twice/' | grep .
