/* text_languages.c - see text_languages.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/text_languages.h"

#include <strings.h>

/* Common words for which MongoDB makes no term. It may ignore further ones in Romanian, Russian and Turkish. */
static const char danish[] =
    " ad af alle alt anden at blev blive bliver da de dem den denne der deres det dette dig din disse dog du efter"
    " eller en end er et for fra ham han hans har havde have hende hendes her hos hun hvad hvis hvor i ikke ind"
    " jeg jer jo kunne man mange med meget men mig min mine mit mod ned noget nogle nu når og også om op os over"
    " på selv sig sin sine sit skal skulle som sådan thi til ud under var vi vil ville vor være været ";
static const char finnish[] =
    " ei eivät emme en et ette että he heidän heidät heihin heille heillä heiltä heissä heistä heitä hän häneen"
    " hänelle hänellä häneltä hänen hänessä hänestä hänet häntä itse ja johon joiden joihin joiksi joilla joille"
    " joilta joina joissa joista joita joka joksi jolla jolle jolta jona jonka jos jossa josta jota jotka kanssa"
    " keiden keihin keiksi keille keillä keiltä keinä keissä keistä keitä keneen keneksi kenelle kenellä keneltä"
    " kenen kenenä kenessä kenestä kenet ketkä ketä koska kuin kuka kun me meidän meidät meihin meille meillä"
    " meiltä meissä meistä meitä mihin miksi mikä mille millä miltä minkä minua minulla minulle minulta minun"
    " minussa minusta minut minuun minä missä mistä mitkä mitä mukaan mutta ne niiden niihin niiksi niille niillä"
    " niiltä niin niinä niissä niistä niitä noiden noihin noiksi noilla noille noilta noin noina noissa noista"
    " noita nuo nyt näiden näihin näiksi näille näillä näiltä näinä näissä näistä näitä nämä ole olemme olen olet"
    " olette oli olimme olin olisi olisimme olisin olisit olisitte olisivat olit olitte olivat olla olleet ollut"
    " on ovat poikki se sekä sen siihen siinä siitä siksi sille sillä siltä sinua sinulla sinulle sinulta sinun"
    " sinussa sinusta sinut sinuun sinä sitä tai te teidän teidät teihin teille teillä teiltä teissä teistä teitä"
    " tuo tuohon tuoksi tuolla tuolle tuolta tuon tuona tuossa tuosta tuota tähän täksi tälle tällä tältä tämä"
    " tämän tänä tässä tästä tätä vaan vai vaikka yli ";
static const char hungarian[] =
    " a abban ahhoz ahogy ahol aki akik akkor alatt amely amelyek amelyekben amelyeket amelyet amelynek ami amikor"
    " amit amolyan amíg annak arra arról az azok azon azonban azt aztán azután azzal azért be belül benne bár cikk"
    " cikkek cikkeket csak de e ebben eddig egy egyes egyetlen egyik egyre egyéb egész ehhez ekkor el ellen elsõ"
    " elég elõ elõször elõtt emilyen ennek erre ez ezek ezen ezt ezzel ezért fel felé hanem hiszen hogy hogyan"
    " igen ill illetve ilyen ilyenkor ismét ison itt jobban jó jól kell kellett keressünk keresztül ki kívül"
    " között közül legalább legyen lehet lehetett lenne lenni lesz lett maga magát majd meg mellett mely melyek"
    " mert mi mikor milyen minden mindenki mindent mindig mint mintha mit mivel miért most már más másik még míg"
    " nagy nagyobb nagyon ne nekem neki nem nincs néha néhány nélkül olyan ott pedig persze rá s saját sem semmi"
    " sok sokat sokkal szemben szerint szinte számára talán tehát teljes tovább továbbá több ugyanis utolsó után"
    " utána vagy vagyis vagyok valaki valami valamint való van vannak vele vissza viszont volna volt voltak voltam"
    " voltunk által általában át én éppen és így õ õk õket össze úgy új újabb újra ";
static const char italian[] =
    " a abbia abbiamo abbiano abbiate ad agl agli ai al all alla alle allo anche avemmo avendo avesse avessero"
    " avessi avessimo aveste avesti avete aveva avevamo avevano avevate avevi avevo avrai avranno avrebbe"
    " avrebbero avrei avremmo avremo avreste avresti avrete avrà avrò avuta avute avuti avuto c che chi ci coi col"
    " come con contro cui da dagl dagli dai dal dall dalla dalle dallo degl degli dei del dell della delle dello"
    " di dov dove e ebbe ebbero ebbi ed era erano eravamo eravate eri ero essendo faccia facciamo facciano"
    " facciate faccio facemmo facendo facesse facessero facessi facessimo faceste facesti faceva facevamo facevano"
    " facevate facevi facevo fai fanno farai faranno farebbe farebbero farei faremmo faremo fareste faresti farete"
    " farà farò fece fecero feci fosse fossero fossi fossimo foste fosti fu fui fummo furono gli ha hai hanno ho i"
    " il in io l la le lei li lo loro lui ma mi mia mie miei mio ne negl negli nei nel nell nella nelle nello noi"
    " non nostra nostre nostri nostro o per perché più quale quanta quante quanti quanto quella quelle quelli"
    " quello questa queste questi questo sarai saranno sarebbe sarebbero sarei saremmo saremo sareste saresti"
    " sarete sarà sarò se sei si sia siamo siano siate siete sono sta stai stando stanno starai staranno starebbe"
    " starebbero starei staremmo staremo stareste staresti starete starà starò stava stavamo stavano stavate stavi"
    " stavo stemmo stesse stessero stessi stessimo steste stesti stette stettero stetti stia stiamo stiano stiate"
    " sto su sua sue sugl sugli sui sul sull sulla sulle sullo suo suoi ti tra tu tua tue tuo tuoi tutti tutto un"
    " una uno vi voi vostra vostre vostri vostro è ";
static const char norwegian[] =
    " alle at av bare begge ble blei bli blir blitt både båe da de deg dei deim deira deires dem den denne der"
    " dere deres det dette di din disse ditt du dykk dykkar då eg ein eit eitt eller elles en enn er et ett etter"
    " for fordi fra før hadde han hans har hennar henne hennes her hjå ho hoe honom hoss hossen hun hva hvem hver"
    " hvilke hvilken hvis hvor hvordan hvorfor i ikke ikkje ingen ingi inkje inn inni ja jeg kan kom korleis korso"
    " kun kunne kva kvar kvarhelst kven kvi kvifor man mange me med medan meg meget mellom men mi min mine mitt"
    " mot mykje ned no noe noen noka noko nokon nokor nokre nå når og også om opp oss over på samme seg selv si"
    " sia sidan siden sin sine sitt sjøl skal skulle slik so som somme somt så sånn til um upp ut uten var vart"
    " varte ved vere verte vi vil ville vore vors vort vår være vært å ";
static const char portuguese[] =
    " a ao aos aquela aquelas aquele aqueles aquilo as até com como da das de dela delas dele deles depois do dos"
    " e ela elas ele eles em entre era eram essa essas esse esses esta estamos estas estava estavam este esteja"
    " estejam estejamos estes esteve estive estivemos estiver estivera estiveram estiverem estivermos estivesse"
    " estivessem estivéramos estivéssemos estou está estávamos estão eu foi fomos for fora foram forem formos"
    " fosse fossem fui fôramos fôssemos haja hajam hajamos havemos hei houve houvemos houver houvera houveram"
    " houverei houverem houveremos houveria houveriam houvermos houverá houverão houveríamos houvesse houvessem"
    " houvéramos houvéssemos há hão isso isto já lhe lhes mais mas me mesmo meu meus minha minhas muito na nas nem"
    " no nos nossa nossas nosso nossos num numa não nós o os ou para pela pelas pelo pelos por qual quando que"
    " quem se seja sejam sejamos sem serei seremos seria seriam será serão seríamos seu seus somos sou sua suas"
    " são só também te tem temos tenha tenham tenhamos tenho terei teremos teria teriam terá terão teríamos teu"
    " teus teve tinha tinham tive tivemos tiver tivera tiveram tiverem tivermos tivesse tivessem tivéramos"
    " tivéssemos tu tua tuas tém tínhamos um uma você vocês vos à às éramos ";
static const char romanian[] =
    " a acea aceasta aceea aceia acel acela acelea acest acesta aceste acestea acolo acum ai aia aici al ale"
    " altceva am ar are asemenea asta asupra au avea avem azi bine ca care ce cel ceva chiar cine cineva cu cum"
    " cumva da dar de deci deja din dintr dintre ea ei el ele este eu face fata fi fie iar la le li lor lui mai mi"
    " mult ne nici nimeni nimic noi nu o ori orice oricum pe pentru peste prea prin sa sale sau se spre sub sunt"
    " suntem te toate tot tu un una unde unei unele uneori unii unor unui unul voi vreo vreun ";
static const char russian[] =
    " а без более больше будет будто бы был была были было быть в вам вас вдруг ведь во вот все всегда всего всех"
    " всю вы где говорил да даже два для до другой его ее ей ему если есть ж же жизнь за здесь и из или им иногда"
    " их к кажется как какая какой когда кто куда ли между меня мне много может можно мой моя мы на над надо"
    " наконец нас не него нее ней нельзя нет ни нибудь никогда ним них но ну о об один он она они от раз разве с"
    " сам свою себе себя сегодня сказал сказала сказать со совсем так такой там тебя тем то тогда того тоже только"
    " том тот три тут ты у уж уже хорошо хоть эти этого этой этом этот эту я ";
static const char swedish[] =
    " alla allt att av blev bli blir blivit de dem den denna deras dess dessa det detta dig din dina ditt du där"
    " då efter ej eller en er era ert ett från för ha hade han hans har henne hennes hon honom hur här i icke"
    " ingen inom inte jag ju kan kunde man med mellan men mig min mina mitt mot mycket ni nu när någon något några"
    " och om oss på samma sedan sig sin sina sitta själv skulle som så sådan sådana sådant till under upp ut utan"
    " vad var vara varför varit varje vars vart vem vi vid vilka vilkas vilken vilket vår våra vårt än är åt över ";
static const char turkish[] =
    " acaba ama bana belki ben benden beni benim bin bir biri birkaç birkez biz bizden bizi bizim bu buna bunda"
    " bundan bunu bunun da daha dahi de defa diye doksan dokuz dört elli en gibi hem hep hepsi her hiç iki ile ise"
    " için katrilyon kez ki kim kimden kime kimi milyar milyon mu mü ne neden nerde nerede nereye niye niçin on"
    " ona ondan onlar onlardan onu otuz sanki sekiz seksen sen senden seni senin siz sizden sizi sizin trilyon tüm"
    " ve veya ya yani yedi yirmi yüz çok çünkü üç ";

/* Those without stop words here are SQL's configurations. */
static const struct language {
    const char *code;
    struct configuration configuration;
} languages[] = {
    {"en", {"english"}},
    {"fr", {"french"}},
    {"de", {"german"}},
    {"nl", {"dutch"}},
    {"es", {"spanish"}},
    {"da", {"danish", danish}},
    {"fi", {"finnish", finnish}},
    {"hu", {"hungarian", hungarian}},
    {"it", {"italian", italian}},
    {"nb", {"norwegian", norwegian}},
    {"pt", {"portuguese", portuguese}},
    {"ro", {"romanian", romanian}},
    {"ru", {"russian", russian}},
    {"sv", {"swedish", swedish}},
    {"tr", {"turkish", turkish}},
};

static const struct configuration *configuration_of_sql(const char *name)
{
    uint32_t oid;
    size_t number = 0;
    while (strcmp(configuration_at(number, &oid)->name, name) != 0) number++;
    return configuration_at(number, &oid);
}

const struct configuration *text_language_named(struct doc_context *context, struct bson name)
{
    const char *text = bson_text(name);
    for (const struct language *language = languages; language < languages + ARRAY_COUNT(languages); language++) {
        if (strcasecmp(text, language->code) != 0 && strcasecmp(text, language->configuration.name) != 0) continue;
        if (language->configuration.stop_words == NULL) return configuration_of_sql(language->configuration.name);
        return &language->configuration;
    }
    if (strcasecmp(text, "none") != 0) doc_unsupported(context, "for a text index, the language", text);
    return configuration_of_sql("simple");
}
