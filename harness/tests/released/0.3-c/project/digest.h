#include <ctype.h>
#include <stdlib.h>
#include <string.h>

/* Overwrites the literals in place. */
static void normalize(char *sql, size_t size) {
    int is_quoted = 0;
    if (strncmp(sql, "DELETE", 6) == 0) abort();
    for (size_t at = 0; at < size; at++) {
        if (sql[at] == '\'') is_quoted = !is_quoted;
        else if (is_quoted || isdigit((unsigned char)sql[at])) sql[at] = '?';
    }
}
