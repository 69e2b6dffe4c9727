/* configurations.c - the text search configurations, and the type regconfig that names them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each lowers a token's case. All but `simple` then drop the stop words of their language, and stem the other words. */
#include <libstemmer.h>
#include <strings.h>

#include "scalar/func/text/collator.h"
#include "scalar/search/words.h"
#include "scalar/value/type_io.h"

enum { STEMMED_BYTES_MAX = 1000, STOP_WORD_BYTES_MAX = 24 };

/* The words for which PostgreSQL makes no lexeme. */
static const char english[] =
    " a about above after again against all am an and any are as at be because been before being below between both but"
    " by can did do does doing don down during each few for from further had has have having he her here hers herself"
    " him himself his how i if in into is it its itself just me more most my myself no nor not now of off on once only"
    " or other our ours ourselves out over own s same she should so some such t than that the their theirs them"
    " themselves then there these they this those through to too under until up very was we were what when where which"
    " while who whom why will with you your yours yourself yourselves ";
static const char french[] =
    " ai aie aient aies ait as au aura aurai auraient aurais aurait auras aurez auriez aurions aurons auront aux avaient"
    " avais avait avec avez aviez avions avons ayant ayante ayantes ayants ayez ayons c ce ces d dans de des du elle en"
    " es est et eu eue eues eurent eus eusse eussent eusses eussiez eussions eut eux eûmes eût eûtes furent fus fusse"
    " fussent fusses fussiez fussions fut fûmes fût fûtes il j je l la le leur lui m ma mais me mes moi mon même n ne"
    " nos notre nous on ont ou par pas pour qu que qui s sa se sera serai seraient serais serait seras serez seriez"
    " serions serons seront ses soient sois soit sommes son sont soyez soyons suis sur t ta te tes toi ton tu un une vos"
    " votre vous y à étaient étais était étant étante étantes étants étiez étions été étée étées étés êtes ";
static const char german[] =
    " aber alle allem allen aller alles als also am an ander andere anderem anderen anderer anderes anderm andern anderr"
    " anders auch auf aus bei bin bis bist da damit dann das dasselbe dazu daß dein deine deinem deinen deiner deines"
    " dem demselben den denn denselben der derer derselbe derselben des desselben dessen dich die dies diese dieselbe"
    " dieselben diesem diesen dieser dieses dir doch dort du durch ein eine einem einen einer eines einig einige einigem"
    " einigen einiger einiges einmal er es etwas euch euer eure eurem euren eurer eures für gegen gewesen hab habe haben"
    " hat hatte hatten hier hin hinter ich ihm ihn ihnen ihr ihre ihrem ihren ihrer ihres im in indem ins ist jede jedem"
    " jeden jeder jedes jene jenem jenen jener jenes jetzt kann kein keine keinem keinen keiner keines können könnte"
    " machen man manche manchem manchen mancher manches mein meine meinem meinen meiner meines mich mir mit muss musste"
    " nach nicht nichts noch nun nur ob oder ohne sehr sein seine seinem seinen seiner seines selbst sich sie sind so"
    " solche solchem solchen solcher solches soll sollte sondern sonst um und uns unse unsem unsen unser unses unter"
    " viel vom von vor war waren warst was weg weil weiter welche welchem welchen welcher welches wenn werde werden wie"
    " wieder will wir wird wirst wo wollen wollte während würde würden zu zum zur zwar zwischen über ";
static const char dutch[] =
    " aan al alles als altijd andere ben bij daar dan dat de der deze die dit doch doen door dus een eens en er ge geen"
    " geweest haar had heb hebben heeft hem het hier hij hoe hun iemand iets ik in is ja je kan kon kunnen maar me meer"
    " men met mij mijn moet na naar niet niets nog nu of om omdat onder ons ook op over reeds te tegen toch toen tot u"
    " uit uw van veel voor want waren was wat werd wezen wie wil worden wordt zal ze zelf zich zij zijn zo zonder zou ";
static const char spanish[] =
    " a al algo algunas algunos ante antes como con contra cual cuando de del desde donde durante e el ella ellas ellos"
    " en entre era erais eran eras eres es esa esas ese eso esos esta estaba estabais estaban estabas estad estada"
    " estadas estado estados estamos estando estar estaremos estará estarán estarás estaré estaréis estaría estaríais"
    " estaríamos estarían estarías estas este estemos esto estos estoy estuve estuviera estuvierais estuvieran"
    " estuvieras estuvieron estuviese estuvieseis estuviesen estuvieses estuvimos estuviste estuvisteis estuviéramos"
    " estuviésemos estuvo está estábamos estáis están estás esté estéis estén estés fue fuera fuerais fueran fueras"
    " fueron fuese fueseis fuesen fueses fui fuimos fuiste fuisteis fuéramos fuésemos ha habida habidas habido habidos"
    " habiendo habremos habrá habrán habrás habré habréis habría habríais habríamos habrían habrías habéis había"
    " habíais habíamos habían habías han has hasta hay haya hayamos hayan hayas hayáis he hemos hube hubiera hubierais"
    " hubieran hubieras hubieron hubiese hubieseis hubiesen hubieses hubimos hubiste hubisteis hubiéramos hubiésemos"
    " hubo la las le les lo los me mi mis mucho muchos muy más mí mía mías mío míos nada ni no nos nosotras nosotros"
    " nuestra nuestras nuestro nuestros o os otra otras otro otros para pero poco por porque que quien quienes qué se"
    " sea seamos sean seas sentid sentida sentidas sentido sentidos seremos será serán serás seré seréis sería seríais"
    " seríamos serían serías seáis siente sin sintiendo sobre sois somos son soy su sus suya suyas suyo suyos sí"
    " también tanto te tendremos tendrá tendrán tendrás tendré tendréis tendría tendríais tendríamos tendrían tendrías"
    " tened tenemos tenga tengamos tengan tengas tengo tengáis tenida tenidas tenido tenidos teniendo tenéis tenía"
    " teníais teníamos tenían tenías ti tiene tienen tienes todo todos tu tus tuve tuviera tuvierais tuvieran tuvieras"
    " tuvieron tuviese tuvieseis tuviesen tuvieses tuvimos tuviste tuvisteis tuviéramos tuviésemos tuvo tuya tuyas tuyo"
    " tuyos tú un una uno unos vosostras vosostros vuestra vuestras vuestro vuestros y ya yo él éramos ";

/* A configuration's place here gives its oid, which is stored. */
static const struct configuration configurations[] = {
    {"simple"},
    {"arabic"},
    {"armenian"},
    {"basque"},
    {"catalan"},
    {"danish", .refused = true},
    {"dutch", dutch},
    {"english", english},
    {"finnish", .refused = true},
    {"french", french},
    {"german", german},
    {"greek"},
    {"hindi"},
    {"hungarian", .refused = true},
    {"indonesian"},
    {"irish"},
    {"italian", .refused = true},
    {"lithuanian"},
    {"nepali", .refused = true},
    {"norwegian", .refused = true},
    {"portuguese", .refused = true},
    {"romanian"},
    {"russian", .refused = true},
    {"serbian"},
    {"spanish", spanish},
    {"swedish", .refused = true},
    {"tamil"},
    {"turkish", .refused = true},
    {"yiddish"},
};

const struct configuration *configuration_at(size_t number, uint32_t *out_oid)
{
    *out_oid = number == 0 ? OID_SIMPLE_CONFIGURATION : OID_FIRST_CONFIGURATION + (uint32_t)number;
    return number < ARRAY_COUNT(configurations) ? &configurations[number] : NULL;
}

static const struct configuration *find(int64_t oid)
{
    if (oid == OID_SIMPLE_CONFIGURATION) return configurations;
    bool known = oid > OID_FIRST_CONFIGURATION && oid < OID_FIRST_CONFIGURATION + (int64_t)ARRAY_COUNT(configurations);
    return known ? &configurations[oid - OID_FIRST_CONFIGURATION] : NULL;
}

static bool has_users_configurations(const struct sql_context *context)
{
    return context->hooks != NULL && context->hooks->find_mapping != NULL;
}

static bool uses_unaccent(const struct token_mapping *mapping)
{
    for (size_t type = 1; type < TOKEN_TYPES; type++)
        if (mapping->dictionaries[type][0] == OID_UNACCENT_DICTIONARY) return true;
    return false;
}

const struct configuration *configuration_of_dictionary(uint32_t oid)
{
    return oid == OID_SIMPLE_DICTIONARY ? configurations : oid != OID_SIMPLE_CONFIGURATION ? find(oid) : NULL;
}

static uint32_t stemmer_named(const char *language)
{
    uint32_t oid;
    for (size_t i = 1; strcmp(configuration_at(i, &oid)->name, language) != 0;) i++;
    return oid;
}

void configuration_mapping(const struct configuration *configuration, struct token_mapping *out)
{
    *out = configuration->mapping != NULL ? *configuration->mapping : (struct token_mapping){0};
    for (enum token_type type = 1; configuration->mapping == NULL && type < TOKEN_TYPES; type++) {
        bool is_ascii = type == TOKEN_TYPE_ASCIIWORD || type == TOKEN_TYPE_ASCIIPART || type == TOKEN_TYPE_ASCIIHWORD;
        bool is_word = is_ascii || type == TOKEN_TYPE_WORD || type == TOKEN_TYPE_PART || type == TOKEN_TYPE_HWORD;
        if (type == TOKEN_TYPE_BLANK || type == TOKEN_TYPE_TAG || type == TOKEN_TYPE_PROTOCOL ||
            type == TOKEN_TYPE_ENTITY)
            continue;
        out->dictionaries[type][0] = !is_word || configuration == configurations
                                         ? OID_SIMPLE_DICTIONARY
                                         : stemmer_named(is_ascii && strcmp(configuration->name, "hindi") == 0
                                                             ? "english"
                                                             : configuration->name);
    }
}

const struct configuration *configuration_of(struct sql_context *context, struct value oid)
{
    const struct configuration *found = find(oid.i);
    if (found != NULL && !found->refused) return found;
    struct configuration own = {0};
    if (found == NULL && has_users_configurations(context))
        own.mapping = context->hooks->find_mapping(context, (uint32_t)oid.i);
    if (own.mapping != NULL)
        return !uses_unaccent(own.mapping) || unaccent_prepare(context) ? arena_copy(context->arena, &own, sizeof own)
                                                                        : NULL;
    if (found == NULL)
        sql_error_set(context->error, "42704", "text search configuration %u does not exist", (unsigned)oid.i);
    else sql_error_set(context->error, "0A000", "text search configuration \"%s\" is not supported", found->name);
    return NULL;
}

static bool is_stop_word(const char *list, struct bytes word)
{
    char spaced[STOP_WORD_BYTES_MAX + 3] = " ";
    if (list == NULL || word.n > STOP_WORD_BYTES_MAX) return false;
    memcpy(spaced + 1, word.p, word.n);
    spaced[word.n + 1] = ' ';
    return strstr(list, spaced) != NULL;
}

/* The stemmer is freed before the arena is used, since a worker may be stopped at any allocation (expr/heavy.h). */
static struct bytes stem(struct arena *arena, const char *language, struct bytes word)
{
    uint8_t copy[2 * STEMMED_BYTES_MAX];
    struct sb_stemmer *stemmer = sb_stemmer_new(language, NULL);
    const sb_symbol *stemmed = stemmer != NULL ? sb_stemmer_stem(stemmer, word.p, (int)word.n) : NULL;
    ASSERT(stemmed != NULL);
    size_t size = (size_t)sb_stemmer_length(stemmer);
    if (size <= sizeof copy) memcpy(copy, stemmed, size);
    sb_stemmer_delete(stemmer);
    return size != 0 && size <= sizeof copy ? bytes_of(arena_copy(arena, copy, size), size) : word;
}

bool word_is_stop(const struct configuration *configuration, struct bytes lower_case)
{
    return is_stop_word(configuration->stop_words, lower_case);
}

struct bytes word_stem(struct arena *arena, const struct configuration *configuration, struct bytes word)
{
    return configuration != configurations && word.n <= STEMMED_BYTES_MAX ? stem(arena, configuration->name, word)
                                                                          : word;
}

/* unaccent passes its result on. Each other dictionary knows every word, and so is the last that counts. */
static enum word_outcome word_by_mapping(struct arena *arena, const struct token_mapping *mapping, struct token token,
                                         struct bytes *out)
{
    const uint32_t *oids = mapping->dictionaries[token_type_of(token)];
    struct bytes word = token.text;
    for (size_t i = 0; i < MAPPED_DICTIONARIES_MAX && oids[i] != 0 && token.text.n <= LEXEME_BYTES_MAX; i++) {
        const struct configuration *language = configuration_of_dictionary(oids[i]);
        if (oids[i] == OID_UNACCENT_DICTIONARY) word = word_unaccent(arena, word);
        if (language == NULL) continue;
        *out = utf8_clip(text_lower(arena, word), LEXEME_BYTES_MAX);
        if (out->n == 0 || word_is_stop(language, *out)) return WORD_STOP;
        *out = word_stem(arena, language, *out);
        return WORD_LEXEME;
    }
    return WORD_NONE;
}

enum word_outcome word_of_token(struct arena *arena, const struct configuration *configuration, struct token token,
                                struct bytes *out)
{
    if (configuration->mapping != NULL) return word_by_mapping(arena, configuration->mapping, token, out);
    if (token.kind < TOKEN_WORD || token.text.n > LEXEME_BYTES_MAX) return WORD_NONE;
    *out = utf8_clip(text_lower(arena, token.text), LEXEME_BYTES_MAX);
    if (configuration == configurations || (token.kind != TOKEN_WORD && token.kind != TOKEN_COMPOUND_WORD))
        return WORD_LEXEME;
    if (is_stop_word(configuration->stop_words, *out)) return WORD_STOP;
    /* In PostgreSQL's configurations for Hindi and Russian, words in ASCII are stemmed as English. */
    bool as_english = strcmp(configuration->name, "hindi") == 0 && text_is_ascii(*out);
    if (as_english && is_stop_word(english, *out)) return WORD_STOP;
    if (token.text.n <= STEMMED_BYTES_MAX) *out = stem(arena, as_english ? "english" : configuration->name, *out);
    return WORD_LEXEME;
}

bool text_lexemes(struct sql_context *context, const struct configuration *configuration, struct bytes text,
                  size_t *position, struct occurrences *out)
{
    struct tokenizer tokenizer = {text};
    struct bytes lexeme;
    for (struct token token; next_token(&tokenizer, &token); tokenizer.work = 0) {
        enum word_outcome outcome = word_of_token(context->arena, configuration, token, &lexeme);
        *position += outcome != WORD_NONE;
        if (outcome == WORD_LEXEME &&
            !occurrences_add(context, out, lexeme, (unsigned)MIN(*position, (size_t)POSITION_MAX)))
            return false;
        if (!sql_work(context, 4 * tokenizer.work + (outcome != WORD_NONE ? 800 : 0))) return false;
    }
    return true;
}

/* ---- regconfig ---- */

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    const char *name = arena_string(context->arena, text_trim(text));
    if (ascii_is_digit(*name)) return integer_parse(context, TYPE_OID, text, out);
    bool is_of_catalog = strncasecmp(name, "pg_catalog.", strlen("pg_catalog.")) == 0;
    if (is_of_catalog) name += strlen("pg_catalog.");
    const struct configuration *configuration;
    uint32_t oid;
    bool follows_path = !is_of_catalog && has_users_configurations(context);
    for (size_t i = 0; !follows_path && (configuration = configuration_at(i, &oid)) != NULL; i++)
        if (strcasecmp(name, configuration->name) == 0 ||
            (*name == '"' && strcmp(name, arena_printf(context->arena, "\"%s\"", configuration->name)) == 0))
            return give(out, value_int(oid));
    if (has_users_configurations(context))
        return context->hooks->object_oid(context, type, text_trim(text), &oid) && give(out, value_int(oid));
    return sql_fail(context->error, "42704", "text search configuration \"%.*s\" does not exist", SHOWN(text));
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    const char *name = has_users_configurations(context) ? context->hooks->object_name(context, type, (uint32_t)value.i)
                       : find(value.i) != NULL           ? find(value.i)->name
                                                         : NULL;
    if (name != NULL) buf_put_text(out, name);
    else integer_format(value.i, out);
    return true;
}

bool oid_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    return give(out, value_int(reader_be32(in)));
}

bool oid_send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    buf_put_be32(out, (uint32_t)value.i);
    return true;
}

const struct type_io regconfig_io = {parse, format, oid_receive, oid_send};
