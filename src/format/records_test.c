/* records_test.c - files as people save them give the right records, or an error that names the line.
 * SPDX-License-Identifier: Apache-2.0 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <zlib.h>
#include <zstd.h>

#include "base/hash.h"
#include "format/records_test_util.h"
#include "format/text.h"

#define TWO "id=1|name=a\nid=2|name=b\n"

struct example {
    const char *input;
    const char *expected; /* if it has an error, only its start is compared */
    struct record_options options;
};

static void check(struct bytes input, const struct record_options *options, struct bytes expected)
{
    static const size_t pieces[] = {SIZE_MAX, 3};
    for (size_t i = 0; i < ARRAY_COUNT(pieces); i++) {
        struct buf printed = {0};
        buf_reserve(&printed, 1);
        print_records(input, pieces[i], options, SIZE_MAX, &printed);
        size_t size = memmem(expected.p, expected.n, "error: ", 7) != NULL ? MIN(printed.n, expected.n) : printed.n;
        if (!bytes_equal(bytes_of(printed.p, size), expected))
            fail_msg("input:\n%.*s\nexpected:\n%.*s\ngot:\n%.*s", (int)MIN(input.n, 300u), input.p,
                     (int)MIN(expected.n, 300u), expected.p, (int)MIN(printed.n, 300u), printed.p);
        buf_deinit(&printed);
    }
}

static void check_all(const struct example *examples, size_t count)
{
    for (size_t i = 0; i < count; i++)
        check(bytes_str(examples[i].input), &examples[i].options, bytes_str(examples[i].expected));
}

static void test_csv_as_people_save_it(void **state)
{
    static const char *const inputs[] = {
        "id,name\n1,a\n2,b",
        "\xef\xbb\xbfid,name\r\n1,a\r\n2,b\r\n\x1a",
        "id,name\r1,a\r2,b\r",
        "id,name\n1,a\r\n2,b\r",
        "id;name\n1;a\n2;b\n",
        "id\tname\n1\ta\n2\tb\n",
        "id|name\n1|a\n2|b\n",
        "sep=:\nid:name\n1:a\n2:b\n",
        "\"id\",\"name\"\n\"1\", \"a\" \n\"2\",\"b\"\n",
        "id, name\n1, a\n2, b\n",
        "\n\nid,name\n\n1,a\n,\n  \n2,b\n\n",
        "Staff list\nid,name\n1,a\n2,b\n",
        "Staff list;\n;\nid;name\n1;a\n2;b\n",
        "# exported, by, hand\nid,name\n1,a\n2,b\n",
        "id,name,\n1,a,\n2,b,\n",
        "id,name\n1,a,,\n2,b\n",
        "id,name\n1,a\n\xef\xbb\xbfid,name\n2,b\n",
    };
    for (size_t i = 0; i < ARRAY_COUNT(inputs); i++)
        check(bytes_str(inputs[i]), &(struct record_options){0}, BYTES_LIT(TWO));
}

static void test_csv_values_and_errors(void **state)
{
    static const struct example examples[] = {
        {"", ""},
        {"id,name\n", ""},
        {"a,b\n\"x,\"\"y\"\"\",\"1\n2\"\n007, z \n", "a=x,\"y\"|b=1\n2\na=007|b= z \n"},
        {"a,b\r\nx,\"1\r\n2\"\r\n", "a=x|b=1\n2\n"},
        {"a,b\nx,\"1\r\n2\"\n", "a=x|b=1\r\n2\n"},
        {"a,b\nx,5\" nail\n", "a=x|b=5\" nail\n"},
        {"a;b\n1,5;2,5\n3,5;4,5\n", "a=1,5|b=2,5\na=3,5|b=4,5\n"},
        {"a\tb\n\"x\" y\t\"z\n", "a=\"x\" y|b=\"z\n"},
        {"name\nx\ny;z\nw\n", "name=x\nname=y;z\nname=w\n"},
        {",a\n0,x\n", "column1=0|a=x\n"},
        {"Report, May\n\na,b,c\nx,y,z\n", "a=x|b=y|c=z\n"},
        {"a,b\n\"1\n2\",x\ny,z,extra\n", "a=1\n2|b=x\nerror: line 4 has 3 fields, but there are 2 columns"},
        {"a,b\nx,y\nTotal\n", "a=x|b=y\nerror: line 3 has 1 field,"},
        {"a,b\nx,y\nz\n", "a=x|b=y\na=z\n", {.short_rows = true}},
        {"a,b\nx,y\nz,\"open\nw,v\n", "a=x|b=y\nerror: line 3: the quote is never closed"},
        {"a,b\nx,\"say \"hi\"\"\n", "error: line 2: a quote inside a quoted value is not doubled"},
        {"a,b\n\"x,y\n", "a=\"x|b=y\n", {.no_quotes = true}},
        {"a,b;c\nx,y;z\n", "error: line 1: both ',' and ';' could be the delimiter"},
        {"a,b;c\nx,y;z\n", "a,b=x,y|c=z\n", {.delimiter = ';'}},
        {"Who,,What\nid,name,sum\n1,a,2\n", "error: line 1 or line 2 could be the header"},
        {"a,a\nx,y\n", "a=x|a_2=y\n"},
        {"a_3,a,a,,column4\n1,w,x,y,z\n", "a_3=1|a=w|a_8=x|column4=y|column4_5=z\n"},
        {"name\nLee, Ann\nRay, Bob\nFox, Cy\n", "error: line 1 or line 2 could be the header"},
        {"a,a\n1,a\n2,b\n", TWO, {.columns = "id,name", .header_line = 1}},
        {"1,a\n2,b\n", "error: line 1 looks like data"},
        {"Ada,3.5\nAlan,4\n", "error: line 1 looks like data"},
        {"land,2020,2025\nx,1,2\n", "land=x|2020=1|2025=2\n"},
        {"id,name\n# it's, a note\n1,'a'\n#\n2,b\n#", TWO, {.quote = '\'', .comment = '#'}},
        {"a,b\n\"x\\\"\\\\\",\"c:\\d\"\n", "a=x\"\\|b=c:\\d\n", {.escape = '\\'}},
        {"1,a\n2,b\n", TWO, {.columns = "id,name"}},
        {"x,y\nid,name\n1,a\n2,b\n", TWO, {.header_line = 2}},
        {"PK\x03\x04....", "error: this is a ZIP archive"},
        {"<?xml version=\"1.0\"?>\n<a/>\n", "error: line 1: this looks like XML"},
    };
    check_all(examples, ARRAY_COUNT(examples));
}

static void test_encodings(void **state)
{
    static const struct example examples[] = {
        {"a\ncaf\xe9 \x80\n", "error: line 2: byte 0xe9 is not valid UTF-8"},
        {"a\ncaf\xe9 \x80\n", "a=caf\xc3\xa9 \xe2\x82\xac\n", {.encoding = ENCODING_WINDOWS_1252}},
        {"a\n\x83\x5c\n\x83", "a=\xe3\x82\xbd\nerror: line 3: the text is not valid sjis", {.encoding = "sjis"}},
        {"a\ncaf\xc3\xa9\n", "a=caf\xc3\xa9\n"},
        {"a\n\xc3\xa9\nx\xe9y\n", "a=\xc3\xa9\nerror: line 3: byte 0xe9 is not valid UTF-8"},
        {"a\n\xc3\xa9\nx\xe9y\n", "a=\xc3\xa9\na=x\xe9y\n", {.encoding = ENCODING_BYTES}},
        {"A: \xc3\xa9\xe9\n", "A=\xc3\xa9\xe9\n", {.format = FORMAT_DEB822}},
    };
    const struct record_options detect = {0};
    check_all(examples, ARRAY_COUNT(examples));
    check(BYTES_LIT("\xff\xfek\0\r\0\n\0\x3d\xd8\x00\xde"), &detect, BYTES_LIT("k=\xf0\x9f\x98\x80\n"));
    check(BYTES_LIT("\xfe\xff\0k\0\n\0\xe9"), &detect, BYTES_LIT("k=\xc3\xa9\n"));
    check(BYTES_LIT("k\0\n\0x\0"), &(struct record_options){.encoding = "utf-16le"}, BYTES_LIT("k=x\n"));
    check(BYTES_LIT("k\0\n\0x\0"), &(struct record_options){.format = FORMAT_CSV},
          BYTES_LIT("error: line 1 has a zero byte"));
    check(BYTES_LIT("\xff\xfek\0\n\0\x3d\xd8"), &detect, BYTES_LIT("error: line 2: the text is not valid UTF-16"));
}

static void test_json(void **state)
{
    static const struct example examples[] = {
        {"[{\"id\":1,\"name\":\"a\"},{\"id\":2,\"name\":\"b\"}]", TWO},
        {"{\"id\":1,\"name\":\"a\"}\r\n\r\n{\"id\":2,\"name\":\"b\"}", TWO, {.file_name = "misnamed.csv"}},
        {"{\"tags\":[1,[{}]],\"r\":{\"rows\":[{\"id\":1,\"name\":\"a\"},{\"id\":2,\"name\":\"b\"}]},\"n\":2}", TWO},
        {"{\"id\":1,\"name\":\"a\"}", "id=1|name=a\n"},
        {"{\"rows\":[]}", ""},
        {"{\"a\":1,\"b\":{\"a\":5},\"a\":2,\"c\":3,\"c\":null}", "b={\"a\":5}|a=2\n"},
        {"{\"s\":\"\\ud83dx\\ude00\\ud83d\\u0041\\uD83D\\uDE00\\\\ud83d\"}", "s=\xef\xbf\xbdx\xef\xbf\xbd\xef\xbf\xbd"
                                                                             "A\xf0\x9f\x98\x80\\ud83d\n"},
        {"{\"id\":1,\"of\":[{\"x\":1}]}\n{\"id\":2}\n", "id=1|of=[{\"x\":1}]\nid=2\n"},
        {"{\"id\":1,\"of\":[{\"x\":1}]}\n", "id=1|of=[{\"x\":1}]\n", {.file_name = "one.jsonl.gz"}},
        {"[{\"n\":1.50e3,\"big\":12345678901234567890123,\"t\":true,\"no\":null,\"s\":\"\\u00e9\\n\"}]",
         "n=1.50e3|big=12345678901234567890123|t=true|s=\xc3\xa9\n\n"},
        {"[{\"o\": {\"a\": [1, null, {}, []], \"q\\\"\": \"\\n\"}, \"z\": []}]",
         "o={\"a\":[1,null,{},[]],\"q\\\"\":\"\\n\"}|z=[]\n"},
        {"{\"a\":[{\"x\":1}],\n\"b\":[{\"x\":2}]}", "error: line 2: both \"a\" and \"b\" hold objects"},
        {"{\"a\":[{\"x\":1}],\n\"b\":[{\"x\":2}]}", "x=2\n", {.array = "b"}},
        {"{\"a\":[{\"x\":1}]}", "error: there is no array named \"c\"", {.array = "c"}},
        {"[{\"x\":1},\n2]", "x=1\nerror: line 2: a record must be a JSON object"},
        {"{\"x\":1}\n{\"x\":2}\n{x:3}\n", "x=1\nx=2\nerror: line 3: invalid JSON"},
        {"{\"x\":1}\n{\"x\":2\n{\"x\":3}\n", "x=1\nerror: line 3: invalid JSON in the record that begins on line 2"},
        {"[{\"x\":1},\n{\"x\":", "x=1\nerror: line 2: the JSON ends before"},
        {"{\"x\":1}\n{\"x\":2}\n\"open", "x=1\nx=2\nerror: line 3: invalid JSON"},
    };
    check_all(examples, ARRAY_COUNT(examples));
}

static void test_deb822(void **state)
{
    static const struct example examples[] = {
        {"\n\nid: 1\nname:a  \n \n\n# note\nid: 2\nname: b", TWO},
        {"\xef\xbb\xbfid: 1\nname: a\n\nid: 2\nname: b\n", TWO},
        {"P: a\r\nD: first\r\n second\r\n", "P=a|D=first\n second\n"},
        {"P: a\nD: first\r\n second\r\n", "P=a|D=first\n second\n"},
        {"P: a\nD: a,\n# b,\n c\n", "P=a|D=a,\n c\n"},
        {"P: a\nU: http://x\nE:\n", "P=a|U=http://x|E=\n"},
        {"P: a\nV: 1\n\nP: b\nV: 2\n\nP: c\nV 3\n", "P=a|V=1\nP=b|V=2\nerror: line 8 has no field name"},
        {"P: a\nV: 1\n\nP: b\nV: 2\np: c\n", "P=a|V=1\nerror: line 6 repeats the field 'p'"},
        {" x\n", "error: line 1 is indented", {.format = FORMAT_DEB822}},
        {"{\"P\":\"a\"}\n", "error: line 1: this is not deb822", {.format = FORMAT_DEB822}},
    };
    check_all(examples, ARRAY_COUNT(examples));
}

static void put_gzip(struct buf *out, struct bytes text)
{
    z_stream stream = {.next_in = (uint8_t *)text.p, .avail_in = (unsigned)text.n};
    assert_int_equal(deflateInit2(&stream, 1, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY), Z_OK);
    stream.avail_out = (unsigned)deflateBound(&stream, text.n);
    stream.next_out = buf_extend(out, stream.avail_out);
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    out->n -= stream.avail_out;
    deflateEnd(&stream);
}

static void put_zstd(struct buf *out, struct bytes text)
{
    buf_reserve(out, ZSTD_compressBound(text.n));
    out->n += ZSTD_compress(out->p + out->n, out->cap - out->n, text.p, text.n, 1);
}

static void test_compression(void **state)
{
    void (*const compressors[])(struct buf *, struct bytes) = {put_gzip, put_zstd};
    for (size_t i = 0; i < ARRAY_COUNT(compressors); i++) {
        struct buf packed = {0};
        compressors[i](&packed, BYTES_LIT("id,name\n1,a\n"));
        size_t first = packed.n;
        compressors[i](&packed, BYTES_LIT("2,b\n"));
        check(buf_view(&packed), &(struct record_options){0}, BYTES_LIT(TWO));
        check(bytes_of(packed.p, first + 5), &(struct record_options){0},
              BYTES_LIT("id=1|name=a\nerror: line 3: the "));
        buf_deinit(&packed);
    }
}

/* Random values in files of many blocks, so that quotes, line ends and characters fall on every kind of boundary. */
static void test_random_files(void **state)
{
    static const struct {
        const char *value, *csv, *json;
    } parts[] = {{"x", "x", "x"},
                 {",", ",", ","},
                 {"\"", "\"\"", "\\\""},
                 {"\n", "\r\n", "\\n"},
                 {"\xe2\x82\xac", "\xe2\x82\xac", "\xe2\x82\xac"},
                 {"\xf0\x9f\x98\x80", "\xf0\x9f\x98\x80", "\\ud83d\\ude00"},
                 {"\xef\xbf\xbd", "\xef\xbf\xbd", "\\udc00"}};
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct buf csv = {0}, json = {0}, expected = {0}, packed = {0};
        struct rng rng;
        rng_init(&rng, seed);
        buf_printf(&csv, "id,text\r\n");
        for (unsigned id = 0; csv.n < 700000; id++) {
            buf_printf(&csv, "%u,\"", id);
            buf_printf(&json, "{\"id\":%u,\"text\":\"", id);
            buf_printf(&expected, "id=%u|text=", id);
            for (uint64_t left = rng_below(&rng, id % 1000 == 999 ? 100000 : 30); left != 0; left--) {
                uint64_t part = rng_below(&rng, ARRAY_COUNT(parts));
                buf_put_bytes(&csv, bytes_str(parts[part].csv));
                buf_put_bytes(&json, bytes_str(parts[part].json));
                buf_put_bytes(&expected, bytes_str(parts[part].value));
            }
            buf_printf(&csv, "\"\r\n");
            buf_printf(&json, "\"}\n");
            buf_printf(&expected, "\n");
        }
        (seed % 2 != 0 ? put_gzip : put_zstd)(&packed, buf_view(&csv));
        check(buf_view(&packed), &(struct record_options){0}, buf_view(&expected));
        check(buf_view(&json), &(struct record_options){0}, buf_view(&expected));
        buf_deinit(&csv);
        buf_deinit(&json);
        buf_deinit(&expected);
        buf_deinit(&packed);
    }
}

static void test_limits(void **state)
{
    static const struct {
        const char *start;
        char filler;
        size_t count;
        const char *expected;
    } cases[] = {
        {"a,b\nx,\"", 'y', RECORD_BYTES_MAX + (1u << 20), "error: line 2: the record is longer than 32 MiB"},
        {"[{\"a\":\"", 'y', RECORD_BYTES_MAX + (2u << 20), "error: line 1: a value is longer than 32 MiB"},
        {"a,b\nx", ',', RECORD_FIELDS_MAX, "error: line 2 has more than 16384 fields"},
        {"[{\"a\":", '[', 2000, "error: line 1: the JSON is nested more than"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct buf input = {0}, printed = {0};
        buf_put_bytes(&input, bytes_str(cases[i].start));
        memset(buf_extend(&input, cases[i].count), cases[i].filler, cases[i].count);
        print_records(buf_view(&input), SIZE_MAX, &(struct record_options){0}, SIZE_MAX, &printed);
        assert_true(printed.n >= strlen(cases[i].expected));
        assert_memory_equal(printed.p, cases[i].expected, strlen(cases[i].expected));
        buf_deinit(&input);
        buf_deinit(&printed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_csv_as_people_save_it),
        cmocka_unit_test(test_csv_values_and_errors),
        cmocka_unit_test(test_encodings),
        cmocka_unit_test(test_json),
        cmocka_unit_test(test_deb822),
        cmocka_unit_test(test_compression),
        cmocka_unit_test(test_random_files),
        cmocka_unit_test(test_limits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
