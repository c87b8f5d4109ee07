// Documents as people really save them: whatever encoding a file is in, what is typed into it is right there,
// or is refused with the encoding's name and changes nothing.
#include "common/base/charset.h"
#include "tests/storage_server_fixture.h"

namespace understudy {
namespace {

constexpr uint64_t kText = 5;

class EncodingsTest : public StorageServerTest {
 protected:
  void SetUp() override {
    StorageServerTest::SetUp();
    serve(7);
  }

  static Bytes in(const char* encoding, BytesView text) {
    return convert_text(text, "UTF-8", encoding).value_or("?");
  }
  void save(Bytes content) { ASSERT_NE(put(kText, 7, ++sequence_, std::move(content)), "INVALID"); }
  Bytes saved() { return read(kText, 7); }

  // "done", or the refusal.
  std::string write(uint64_t sentence, uint64_t word, BytesView content, std::string encoding = {}) {
    wire::EditOpenRequest open;
    open.set_file_id(kText);
    open.set_epoch(7);
    open.set_sentence(sentence);
    open.set_encoding(std::move(encoding));
    auto opened = ask<wire::EditOpenReply>(client(), wire::EDIT_OPEN, open);
    if (!opened) return opened.error().to_string();
    shown_ = opened->text();
    wire::EditInsertRequest insert;
    insert.set_session(opened->session());
    insert.set_word(word);
    insert.set_content(Bytes(content));
    auto inserted = ask<wire::EditInsertReply>(client(), wire::EDIT_INSERT, insert);
    wire::EditCommitRequest commit;
    commit.set_file_id(kText);
    commit.set_epoch(7);
    commit.set_session(opened->session());
    commit.mutable_request()->set_client(9);
    commit.mutable_request()->set_sequence(++sequence_);
    auto committed = ask<wire::VersionReply>(client(), wire::EDIT_COMMIT, commit);
    if (!inserted) return inserted.error().to_string();
    return committed ? "done" : committed.error().to_string();
  }
  std::string append(Bytes text, bool typed = true, std::string encoding = {}) {
    wire::AppendRequest request;
    request.set_file_id(kText);
    request.set_epoch(7);
    request.mutable_request()->set_client(9);
    request.mutable_request()->set_sequence(++sequence_);
    request.set_typed(typed);
    request.set_encoding(std::move(encoding));
    auto done = ask<wire::VersionReply>(client(), wire::APPEND, request, std::move(text));
    return done ? "done" : done.error().to_string();
  }
  wire::StatReply stat() {
    wire::StatRequest request;
    request.set_file_id(kText);
    request.set_epoch(7);
    request.set_count_words(true);
    return ask<wire::StatReply>(client(), wire::STAT, request).value_or(wire::StatReply());
  }

  uint64_t sequence_ = 0;
  std::string shown_;
};

bool says(const std::string& told, std::string_view what) { return told.find(what) != told.npos; }

TEST_F(EncodingsTest, Utf16OfEitherOrderWithAndWithoutMark) {
  for (const char* encoding : {"UTF-16LE", "UTF-16BE"}) {
    for (const char* mark : {"\uFEFF", ""}) {
      SCOPED_TRACE(std::string(encoding) + (*mark ? " with a mark" : ""));
      save(in(encoding, mark + std::string("Grüße aus Köln. Bis bald!\r\n")));
      const auto counts = stat();
      EXPECT_EQ(counts.words(), 5u);
      EXPECT_EQ(counts.sentences(), 2u);
      EXPECT_EQ(counts.characters(), 27u);
      EXPECT_EQ(counts.encoding(), encoding);
      EXPECT_EQ(write(0, 0, "Viele"), "done");
      EXPECT_EQ(shown_, "Grüße aus Köln.");
      EXPECT_EQ(write(1, 2, "Ihr 王\\"), "done");
      EXPECT_EQ(append("Größe 😀\n"), "done");
      EXPECT_EQ(saved(),
                in(encoding, mark + std::string("Viele Grüße aus Köln. Bis bald! Ihr 王\\\r\nGröße 😀\r\n")));
    }
  }
  save(in("UTF-16LE", "\uFEFFOne.") + "x");
  EXPECT_TRUE(says(write(0, 0, "x"), "within a character"));
  EXPECT_TRUE(says(append("x"), "within a character"));
}

TEST_F(EncodingsTest, OtherAlphabetsInUtf16WithoutMark) {
  for (const char* encoding : {"UTF-16LE", "UTF-16BE"}) {
    for (const std::string text : {"Привет", "Καλημέρα κόσμε.", "שלום עולם"}) {
      save(in(encoding, text));
      EXPECT_EQ(write(0, 0, "Oh"), "done");
      EXPECT_EQ(append("!"), "done");
      EXPECT_EQ(saved(), in(encoding, "Oh " + text + "!"));
    }
  }
}

TEST_F(EncodingsTest, AsianScriptsInUtf16WithoutMarkAreRefused) {
  for (const char* encoding : {"UTF-16LE", "UTF-16BE"}) {
    for (const char* text : {"你好。", "你好，朋友", "こんにちは", "すしです。", "สวัสดี", "हिंदी"}) {
      SCOPED_TRACE(std::string(encoding) + " " + text);
      save(in(encoding, text));
      EXPECT_TRUE(says(write(0, 0, "x"), "UTF-16"));
      EXPECT_TRUE(says(append("x"), "UTF-16"));
      EXPECT_EQ(saved(), in(encoding, text));
    }
  }
  for (const char* text : {"word", "A0B0C0", "a\tb\tc\n", "caf\xE9", "one\x01two\n", "你好"}) {
    save(text);
    EXPECT_EQ(append("x"), "done") << text;
  }
}

TEST_F(EncodingsTest, JapaneseMailOnlyLooksLikeAscii) {
  save("\x1B$BF|K\\8l$N!#\x1B(B");
  EXPECT_TRUE(says(write(0, 1, "x"), "ISO-2022-JP"));
}

TEST_F(EncodingsTest, NothingIsPutInFrontOfAByteOrderMark) {
  save("\uFEFFFirst one.");
  EXPECT_EQ(write(0, 0, "The"), "done");
  EXPECT_EQ(shown_, "First one.");
  EXPECT_EQ(saved(), "\uFEFFThe First one.");
  save("\uFEFF");
  EXPECT_EQ(write(0, 0, "New"), "done");
  EXPECT_EQ(saved(), "\uFEFFNew");
}

TEST_F(EncodingsTest, OlderEncodingsTakeWhatIsCertainOrNamed) {
  const Bytes before = in("WINDOWS-1252", "Grüße für 5 €. Ende.");
  save(before);
  EXPECT_TRUE(says(write(0, 0, "schöne"), "Windows-1252"));
  EXPECT_TRUE(says(append("schöne"), "Windows-1252"));
  EXPECT_EQ(saved(), before);
  EXPECT_EQ(write(0, 0, "Viele"), "done");
  EXPECT_EQ(append(" Ja."), "done");
  EXPECT_EQ(write(0, 1, "schöne", "windows-1252"), "done");
  EXPECT_EQ(shown_, "Viele Grüße für 5 €.");
  EXPECT_EQ(append(" Tschüs", true, "windows-1252"), "done");
  EXPECT_EQ(saved(), in("WINDOWS-1252", "Viele schöne Grüße für 5 €. Ende. Ja. Tschüs"));
  EXPECT_TRUE(says(write(0, 0, "a → b", "windows-1252"), "→ has no place in WINDOWS-1252"));
  EXPECT_TRUE(says(write(0, 0, "a", "klingon"), "no encoding known"));
  EXPECT_TRUE(says(write(0, 0, "a", "utf-8"), "not in UTF-8"));
  save("Größe.");
  EXPECT_TRUE(says(write(0, 0, "a", "windows-1252"), "in UTF-8"));
  EXPECT_TRUE(says(write(0, 0, "\xE9"), "not valid UTF-8"));
}

TEST_F(EncodingsTest, ABrokenByteLeavesATextUtf8) {
  for (const int lines : {1, 10'000}) {
    Bytes before;
    for (int i = 0; i < lines; ++i) before += "Größere Grüße für 5 €. ";
    before += "Abgerissen \xC3";
    save(before);
    EXPECT_EQ(stat().encoding(), "");
    EXPECT_EQ(append(" Tschüs"), "done");
    EXPECT_EQ(write(0, 0, "Schön。", "utf-8"), "done");
    EXPECT_TRUE(saved() == "Schön。" + before + " Tschüs");
  }
}

TEST_F(EncodingsTest, AMarkSaysUtf8WhateverIsBrokenBehindIt) {
  save("\uFEFFOne \xE9.");
  EXPECT_EQ(write(0, 0, "Été"), "done");
  EXPECT_EQ(saved(), "\uFEFFÉté One \xE9.");
}

TEST_F(EncodingsTest, WhatIsTypedBehindAnOpenSentenceIsReadAsUtf8) {
  save(in("UTF-16LE", "\uFEFFOne. Really?"));
  wire::EditOpenRequest open;
  open.set_file_id(kText);
  open.set_epoch(7);
  open.set_sentence(1);
  ASSERT_TRUE(ask<wire::EditOpenReply>(client(), wire::EDIT_OPEN, open));
  EXPECT_TRUE(says(append("!! Yes."), "LOCKED"));
  EXPECT_EQ(append("I agree."), "done");
}

// iconv holds their letters back, to join them with the marks that follow.
TEST_F(EncodingsTest, HebrewAndVietnameseKeepEveryByte) {
  save(in("WINDOWS-1258", "Xin chào các anh\r\n"));
  EXPECT_EQ(write(0, 0, "Ơ", "windows-1258"), "done");
  EXPECT_EQ(saved(), in("WINDOWS-1258", "Ơ Xin chào các anh\r\n"));
  for (const char* encoding : {"WINDOWS-1255", "WINDOWS-1258"}) {
    Bytes letters;
    for (int byte = 'A'; byte <= 0xFF; ++byte) {
      const Bytes letter(1, static_cast<char>(byte));
      if (convert_text(letter, encoding, "UTF-8")) letters += letter;
    }
    Bytes pairs;
    for (const char first : letters) {
      for (const char second : letters) pairs.append({first, second});
    }
    save(pairs);
    EXPECT_EQ(write(0, 0, "A", encoding), "done");
    EXPECT_TRUE(saved() == "A " + pairs) << encoding;
  }
}

// In each of these, some bytes are the UTF-8 of another script's full stop.
TEST_F(EncodingsTest, LettersOfOlderEncodingsCloseNoSentence) {
  for (const auto& [encoding, text] :
       {std::pair("SHIFT_JIS", "ありがとうございます。よろしく。"),
        std::pair("EUC-JP", "ファイルを読み込みます。"), std::pair("CP866", "русский,среда")}) {
    const Bytes word = in(encoding, text);
    for (const uint64_t sentences : {1, 10'000}) {
      SCOPED_TRACE(encoding + (" " + std::to_string(sentences)));
      Bytes before;
      for (uint64_t i = 0; i < sentences; ++i) before += word + ". ";
      save(before + word + " " + word);
      EXPECT_EQ(stat().sentences(), sentences + 1);
      EXPECT_EQ(write(sentences, 1, "OK"), "done");
      EXPECT_EQ(write(0, 0, "A"), "done");
      EXPECT_TRUE(saved() == "A " + before + word + " OK " + word);
    }
  }
  save("今天天气很好。我们去公园吧！好吗？\xFF");
  EXPECT_EQ(stat().sentences(), 4u) << "UTF-8 with a broken byte";
}

TEST_F(EncodingsTest, LettersOfOlderEncodingsMoveNoOpenSentence) {
  for (const auto& [first, typed, encoding] : {std::tuple(in("CP866", "русский"), in("CP866", "русский"), ""),
                                               std::tuple(Bytes("One"), in("CP866", "русский"), ""),
                                               std::tuple(Bytes("One"), Bytes("كيف؟"), "windows-1256")}) {
    save(first + " word. Two. Three.");
    wire::EditOpenRequest open;
    open.set_file_id(kText);
    open.set_epoch(7);
    open.set_sentence(2);
    const auto opened = ask<wire::EditOpenReply>(client(), wire::EDIT_OPEN, open);
    ASSERT_TRUE(opened);
    ASSERT_EQ(write(0, 1, typed, encoding), "done");
    EXPECT_TRUE(says(write(2, 0, "x"), "sentence 2 is being written")) << first;
    wire::EditAbortRequest abort;
    abort.set_session(opened->session());
    ASSERT_TRUE(ask<wire::Done>(client(), wire::EDIT_ABORT, abort));
  }
}

TEST_F(EncodingsTest, AnAppendLooksBeyondAFirstChunkThatTellsNothing) {
  const auto filler = [](size_t size) {
    Bytes text;
    while (text.size() < size) text += "Line " + std::to_string(text.size()) + ". ";
    return text;
  };
  const Bytes before = filler(20'000) + "Caf\xE9.\r\n" + filler(200'000);
  save(before);
  ASSERT_EQ(write(0, 0, "X"), "done");
  ASSERT_EQ(write(stat().sentences() - 1, 0, "X"), "done");
  EXPECT_TRUE(says(append("thé"), "Windows-1252"));
  EXPECT_EQ(append("end\n"), "done");
  EXPECT_TRUE(saved().ends_with("end\r\n"));

  save(filler(200'000));
  ASSERT_EQ(write(0, 0, "X"), "done");
  ASSERT_EQ(append("café"), "done");
  EXPECT_TRUE(says(append("thé", true, "windows-1252"), "in UTF-8"));
  // These two letters are UTF-8 by chance.
  save(filler(20'000) + in("WINDOWS-1251", "Привіт. ") + filler(200'000));
  ASSERT_EQ(write(0, 0, "X"), "done");
  ASSERT_EQ(append(" Ні", true, "windows-1251"), "done");
  EXPECT_TRUE(says(append(" Так"), "Windows-1252"));
  EXPECT_EQ(append(" Так", true, "windows-1251"), "done");
  save("Un caf\xE9");
  EXPECT_TRUE(says(append("thé"), "Windows-1252")) << "its last byte";
}

TEST_F(EncodingsTest, NoWriterTurnsATextIntoBinaryData) {
  save("One.");
  EXPECT_TRUE(says(write(0, 0, Bytes("a\0b", 3)), "control character \\x00"));
  EXPECT_EQ(write(0, 0, "\x01"), "done");
  EXPECT_EQ(write(0, 0, "Still"), "done");
  const Bytes older = in("WINDOWS-1252", "Grüße.");
  save(older);
  EXPECT_TRUE(says(write(0, 0, "\x01"), "control character \\x01"));
  EXPECT_EQ(saved(), older);
}

TEST_F(EncodingsTest, WhatIsNoTextIsNamed) {
  const Bytes zipped("\x1F\x8B\x08\x00\x00\x00\x00\x00\x00\x03\xCB\x48\xCD", 13);
  save(zipped);
  EXPECT_TRUE(says(write(0, 0, "x"), "gzip"));
  EXPECT_TRUE(says(append("x"), "gzip"));
  EXPECT_EQ(append(zipped, /*typed=*/false), "done") << "a second member";
  EXPECT_EQ(saved(), zipped + zipped);
  save(Bytes("a\0b\x01", 4));
  EXPECT_TRUE(says(write(0, 0, "x"), "binary"));
  save(in("UTF-32LE", "\uFEFFtext"));
  EXPECT_TRUE(says(write(0, 0, "x"), "UTF-32"));
}

TEST_F(EncodingsTest, EndsOfLinesStayAsTheyAre) {
  save("One.\r\nTwo.\r\n");
  EXPECT_EQ(write(0, 1, "A\nb\r\nc."), "done");
  EXPECT_EQ(append("Three.\n"), "done");
  EXPECT_EQ(saved(), "One. A\r\nb\r\nc.\r\nTwo.\r\nThree.\r\n");
  save("Caf\xE9.\r\n");
  EXPECT_EQ(append("D\xE9j\xE0.\n"), "done");
  EXPECT_EQ(saved(), "Caf\xE9.\r\nD\xE9j\xE0.\r\n") << "typed in the file's own encoding";
  save("One.\rTwo.\r");
  EXPECT_EQ(append("Three.\n"), "done");
  EXPECT_EQ(saved(), "One.\rTwo.\rThree.\r");
  save("One.\r\nTwo.\n");
  EXPECT_EQ(append("Three.\n"), "done");
  EXPECT_EQ(saved(), "One.\r\nTwo.\nThree.\n") << "of both kinds: as typed";
}

TEST_F(EncodingsTest, ChineseAndJapaneseHaveSentencesAndNoBlanks) {
  save("今天天气很好。我们去公园吧！好吗？");
  EXPECT_EQ(stat().sentences(), 3u);
  EXPECT_EQ(write(1, 0, "明天"), "done");
  EXPECT_EQ(shown_, "我们去公园吧！");
  EXPECT_EQ(write(3, 0, "再见。"), "done");
  EXPECT_EQ(saved(), "今天天气很好。明天我们去公园吧！好吗？再见。");
  save(in("UTF-16LE", "\uFEFF好。𠮷田です。"));
  EXPECT_EQ(write(0, 1, "abc"), "done");
  EXPECT_EQ(saved(), in("UTF-16LE", "\uFEFF好。abc𠮷田です。"));
}

// As after an upgrade: the sentence was opened at a server that knows no other closers than '.', '!' and '?'.
TEST_F(EncodingsTest, ASentenceThatWasCountedOtherwiseIsNotTakenAgain) {
  auto again = [&](uint32_t counting) {
    wire::EditOpenRequest open;
    open.set_file_id(kText);
    open.set_epoch(7);
    open.set_sentence(1);
    *open.mutable_version() = to_wire(Version{Epoch{7}, sequence_});
    open.set_counting(counting);
    auto opened = ask<wire::EditOpenReply>(client(), wire::EDIT_OPEN, open);
    if (!opened) return std::string(code_name(opened.error().code));
    wire::EditAbortRequest abort;
    abort.set_session(opened->session());
    EXPECT_TRUE(ask<wire::Done>(client(), wire::EDIT_ABORT, abort));
    return opened->text();
  };
  save("你好。再见. Yes.");
  EXPECT_EQ(again(0), "CONFLICT");
  EXPECT_EQ(again(1), "再见.");
  save(in("CP866", "Это русский. Да."));
  EXPECT_EQ(again(1), "CONFLICT");
  EXPECT_EQ(again(2), in("CP866", "Да."));
  save("Hello. Yes, öfter.");
  EXPECT_EQ(again(0), "Yes, öfter.");
}

// An encoding is found in a file of any size, and only its ends are read for an APPEND.
TEST_F(EncodingsTest, ALongTextIsCutAnywhere) {
  std::string text = "\uFEFF";
  while (text.size() < 300'000) text += "Ein Satz über Füße。 Wörter " + std::to_string(text.size()) + "! ";
  const Bytes wide = in("UTF-16LE", text);
  // Parts of odd sizes, so that characters lie across them.
  uint64_t index = 0;
  for (size_t at = 0; at < wide.size(); at += 77'777, ++index) {
    wire::StageRequest stage;
    stage.set_file_id(kText);
    stage.set_epoch(7);
    stage.set_upload_id(1);
    stage.set_index(index);
    ASSERT_TRUE(ask<wire::StageReply>(client(), wire::STAGE, stage, wide.substr(at, 77'777)));
  }
  wire::CommitRequest commit;
  commit.set_file_id(kText);
  commit.set_epoch(7);
  commit.set_upload_id(1);
  commit.mutable_request()->set_client(9);
  commit.mutable_request()->set_sequence(++sequence_);
  commit.set_chunk_count(index);
  commit.set_size_bytes(wide.size());
  ASSERT_TRUE(ask<wire::VersionReply>(client(), wire::COMMIT, commit));
  const TextCounts counts = count_text(BytesView(text).substr(3));
  EXPECT_EQ(stat().words(), counts.words);
  EXPECT_EQ(stat().characters(), counts.characters);
  EXPECT_EQ(stat().sentences(), counts.sentences);
  for (const uint64_t sentence : {counts.sentences / 2, counts.sentences / 3 * 2 + 1}) {
    const auto span = split_sentences(BytesView(text).substr(3))[sentence];
    ASSERT_EQ(write(sentence, 0, "Öfter"), "done");
    EXPECT_EQ(shown_, text.substr(3 + span.offset, span.size));
    const bool blank = text[3 + span.offset - 1] == ' ';
    text.insert(3 + span.offset, blank ? "Öfter " : " Öfter ");
  }
  ASSERT_EQ(append("Größe。"), "done");
  text += "Größe。";
  Bytes whole;
  while (whole.size() < in("UTF-16LE", text).size()) {
    wire::ReadRequest part;
    part.set_file_id(kText);
    part.set_epoch(7);
    part.set_offset(whole.size());
    part.set_length(kChunkSizeMax);
    auto reply =
        world_.await(*client().process,
                     receive(client().peer->call(wire::READ, permitted(part).SerializeAsString(), {}, 10s)));
    ASSERT_TRUE(reply && !reply->body.empty());
    whole += reply->body;
  }
  EXPECT_TRUE(whole == in("UTF-16LE", text));
}

}  // namespace
}  // namespace understudy
