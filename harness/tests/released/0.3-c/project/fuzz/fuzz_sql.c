/* Offers this project's code to fuzzfarm's target sql. Replace each fuzz_unfilled() with your
 * calls, and add your source files to `build` in pyproject.toml. A sanitizer's report is a crash.
 */
#define _GNU_SOURCE
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "digest.h"

/* An argument, which is freed after the call. A text also ends with a NUL, which size leaves out. */
typedef struct { char *data; size_t size; } fuzz_data;
/* A result. Its functions copy their data, and take over the values that they get. */
typedef struct { const char *status; fuzz_data words; } fuzz_value;

#define fuzz_text(data, size) fuzzfarm_hex("ok", 's', data, size)
#define fuzz_bytes(data, size) fuzzfarm_hex("ok", 'x', data, size)
#define fuzz_error(data, size) fuzzfarm_hex("ok", 'e', data, size) /* an error that is data */
fuzz_value fuzz_number(long long number);
fuzz_value fuzz_double(double number);
fuzz_value fuzz_bool(bool flag);
fuzz_value fuzz_null(void);
fuzz_value fuzz_list(void);
fuzz_value fuzz_append(fuzz_value list, fuzz_value item);
fuzz_value fuzz_pair(fuzz_value first, fuzz_value second);
fuzz_value fuzz_reject(const char *reason);
fuzz_value fuzz_unfilled(void);
fuzz_value fuzzfarm_hex(const char *status, char kind, const void *data, size_t size);

#define FUZZ_OPERATIONS "normalize"

// Return the statement without its literals, as text.
fuzz_value fuzz_normalize(fuzz_data sql) {
    normalize(sql.data, sql.size);
    return fuzz_text(sql.data, sql.size);
}

/* The rest speaks version 1 of fuzzfarm's protocol, and needs no change. */

/* The calls in a finding use these three. */
#define FUZZ_DATA(literal) fuzz_repeated((fuzz_data){literal, sizeof literal - 1}, 1)

fuzz_data fuzz_joined(fuzz_data first, fuzz_data second) {
    first.data = realloc(first.data, first.size + second.size + 1);
    memcpy(first.data + first.size, second.data, second.size);
    first.size += second.size;
    first.data[first.size] = 0;
    return first;
}

fuzz_data fuzz_repeated(fuzz_data piece, size_t count) {
    fuzz_data whole = {calloc(piece.size * count + 1, 1), piece.size * count};
    for (size_t at = 0; at < whole.size; at++) whole.data[at] = piece.data[at % piece.size];
    return whole;
}

static fuzz_value fuzz_word(const char *word) {
    return (fuzz_value){"ok", {strdup(word), strlen(word)}};
}

fuzz_value fuzzfarm_hex(const char *status, char kind, const void *start, size_t size) {
    const unsigned char *data = start;
    char *word = malloc(2 * size + 1);
    word[0] = kind;
    for (size_t at = 0; at < size; at++) {
        word[2 * at + 1] = "0123456789abcdef"[data[at] >> 4];
        word[2 * at + 2] = "0123456789abcdef"[data[at] & 15];
    }
    return (fuzz_value){status, {word, 2 * size + 1}};
}

fuzz_value fuzz_bool(bool flag) { return fuzz_word(flag ? "true" : "false"); }
fuzz_value fuzz_null(void) { return fuzz_word("null"); }
fuzz_value fuzz_list(void) { return fuzz_word("[ ]"); }

fuzz_value fuzz_number(long long number) {
    char word[32];
    snprintf(word, sizeof word, "%lld", number);
    return fuzz_word(word);
}

fuzz_value fuzz_double(double number) {
    char word[32];
    snprintf(word, sizeof word, "%+.17e", number);
    return fuzz_word(word);
}

/* Returns the size of the block for a list. It doubles, because a sanitizer's realloc always copies. */
static size_t fuzz_room(size_t size) {
    size_t room = 4;
    while (room <= size) room *= 2;
    return room;
}

fuzz_value fuzz_append(fuzz_value list, fuzz_value item) {
    size_t end = list.words.size - 1, size = list.words.size + item.words.size + 1;
    if (fuzz_room(size) > fuzz_room(end + 1)) list.words.data = realloc(list.words.data, fuzz_room(size));
    memcpy(list.words.data + end, item.words.data, item.words.size);
    memcpy(list.words.data + size - 2, " ]", 2);
    list.words.size = size;
    free(item.words.data);
    return list;
}

fuzz_value fuzz_pair(fuzz_value first, fuzz_value second) {
    return fuzz_append(fuzz_append(fuzz_list(), first), second);
}

fuzz_value fuzz_reject(const char *reason) {
    return fuzzfarm_hex("reject", 's', reason, strlen(reason));
}

fuzz_value fuzz_unfilled(void) {
    fuzz_value reply = fuzz_reject("fill it in, in " __FILE__);
    reply.status = "error";
    return reply;
}

/* Returns an argument in a block of its exact size, so that a sanitizer sees a read past its end. */
static fuzz_data fuzz_decoded(const char *word) {
    bool is_text = word[0] == 's';
    size_t size = is_text || word[0] == 'x' ? strlen(word) / 2 : 0;
    fuzz_data argument = {calloc(size + is_text, 1), size};
    for (size_t at = 0; at < size; at++) {
        int high = word[2 * at + 1], low = word[2 * at + 2];
        argument.data[at] = (char)(((high & 15) + 9 * (high >> 6)) << 4 | ((low & 15) + 9 * (low >> 6)));
    }
    return argument;
}

__attribute__((noinline))
static fuzz_value fuzzfarm_answer(char **words, fuzz_data *arguments, size_t count) {
    (void)arguments, (void)count;
    if (!strcmp(words[0], "normalize")) return fuzz_normalize(arguments[2]);
    return fuzz_unfilled();
}

int main(void) {
    if (!getenv("FUZZFARM_REQUESTS")) {
        fputs("fuzzfarm starts this program\n", stderr);
        return 2;
    }
    FILE *requests = fopen(getenv("FUZZFARM_REQUESTS"), "r");
    FILE *replies = fopen(getenv("FUZZFARM_REPLIES"), "w");
    fputs("fuzzfarm 1 c " FUZZ_OPERATIONS "\n", replies);
    char *line = NULL;
    size_t room = 0;
    while (fflush(replies) == 0 && getline(&line, &room, requests) > 0) {
        char *words[64], *rest;
        fuzz_data arguments[64];
        size_t count = 0;
        for (char *word = strtok_r(line, " \n", &rest); word && count < 64; count++) {
            words[count] = word;
            arguments[count] = fuzz_decoded(count < 2 ? "" : word);
            word = strtok_r(NULL, " \n", &rest);
        }
        fuzz_value reply = fuzzfarm_answer(words, arguments, count);
        fprintf(replies, "%s ", reply.status);
        fwrite(reply.words.data, 1, reply.words.size, replies);
        fputc('\n', replies);
        free(reply.words.data);
        while (count) free(arguments[--count].data);
    }
    free(line);
    return 0;
}
