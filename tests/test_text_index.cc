// Sentences of big files: found, counted and written without reading or writing what an edit
// does not touch.
#include "ss/documents/text_index.h"

#include "common/base/charset.h"
#include "ss/documents/merge_sentence.h"
#include "tests/store_fixture.h"

namespace understudy {
namespace {

constexpr uint64_t kFile = 5;

class TextIndexTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(store_.open());
    index_ = std::make_unique<TextIndex>(*env(), store_.operator->());
  }
  void TearDown() override { index_.reset(); }
  Env* env() { return &world_.find_process("store")->env(); }

  Version head() { return store_->info(FileId{kFile}, {})->version; }
  Result<Sentence> find(uint64_t ordinal) { return store_.await(index_->find(FileId{kFile}, head(), ordinal)); }
  // As a WRITE does it.
  std::string write(uint64_t ordinal, uint64_t word, Bytes content) {
    EXPECT_TRUE(store_.await(index_->prepare(FileId{kFile}, head(), ordinal)));
    const TextStyle style = store_.await(index_->style(FileId{kFile}, head(), store_->info(FileId{kFile}, {})->size_bytes)).value();
    auto sentence = find(ordinal);
    if (!sentence) return std::string(code_name(sentence.error().code));
    WriteSession writing(sentence->text);
    if (auto done = writing.insert(word, content); !done) return std::string(code_name(done.error().code));
    const Appended base = store_->newest_appended(FileId{kFile}).value();
    const SentencePlace place{ordinal, sentence->span, sentence->at_end, sentence->closed};
    auto merged = store_.await(merge_sentence(store_.operator->(), store_.change(kFile), base, style, place,
                                              sentences_begun(sentence->text), writing, [](Version, const Splice&) {}));
    return merged ? "done" : std::string(code_name(merged.error().code));
  }
  void expect_as(const Bytes& text) {
    ASSERT_EQ(store_.get(kFile), text);
    auto counts = store_.await(index_->counts(FileId{kFile}, head()));
    ASSERT_TRUE(counts);
    EXPECT_EQ(*counts, count_text(text));
  }

  sim::SimWorld world_{1};
  StoreOnHost store_{world_, "ss1"};
  std::unique_ptr<TextIndex> index_;
};

TEST_F(TextIndexTest, BinaryDataIsKnownByItsBeginning) {
  store_.put(kFile, some_bytes(1, 1'000'000));
  for (uint64_t n = 2; n < 20; ++n) store_.append(kFile, some_bytes(n, 1'000'000));
  const uint64_t before = store_.disk().calls(sim::DiskCall::kRead);
  EXPECT_TRUE(store_.await(index_->style(FileId{kFile}, head(), 19'000'000)).value().is_binary());
  EXPECT_LT(store_.disk().calls(sim::DiskCall::kRead) - before, 10u);
}

// Sentences of all lengths, with every kind of end and blank.
Bytes long_text(size_t size) {
  Bytes text;
  for (uint64_t i = 0; text.size() < size; ++i) {
    text += "Sentence " + std::to_string(i);
    for (uint64_t words = i * 7 % 23; words > 0; --words) text += i % 5 == 0 ? "\tw\xC3\xB6rd" : "  e.g";
    text += i % 4 == 0 ? "...\r\n\r\n" : i % 4 == 1 ? "?!" : ". ";
  }
  return text;
}

TEST_F(TextIndexTest, ABigDocumentIsReadOnceAndThenOnlyWhereItIsWritten) {
  Bytes text = long_text(6 << 20);
  ASSERT_EQ(store_.upload(kFile, text), "3.1");
  const auto spans = split_sentences(text);
  for (uint64_t ordinal : {uint64_t{0}, spans.size() / 3, spans.size() - 1}) {
    auto found = find(ordinal);
    ASSERT_TRUE(found);
    EXPECT_EQ(found->span, spans[ordinal]);
    EXPECT_EQ(found->text, text.substr(spans[ordinal].offset, spans[ordinal].size));
  }
  EXPECT_EQ(index_->bytes_scanned(), text.size()) << "once for all three";
  EXPECT_EQ(find(spans.size() + 1).error().code, Code::kOutOfRange);
  expect_as(text);

  for (int i = 0; i < 5; ++i) {
    const uint64_t scanned = index_->bytes_scanned();
    const Lsn log = store_->durable_lsn();
    const uint64_t ordinal = spans.size() / 2 + i;
    const auto span = split_sentences(text)[ordinal];
    ASSERT_EQ(write(ordinal, 0, "In front,"), "done");
    // A sentence that stands right behind another one gets its blank.
    text.insert(span.offset, is_blank(text[span.offset - 1]) ? "In front, " : " In front, ");
    expect_as(text);
    const uint64_t rewritten = i == 0 ? 2 << 20 : 24 << 10;
    EXPECT_LT(number(store_->durable_lsn()) - number(log), rewritten) << "edit " << i;
    EXPECT_LT(index_->bytes_scanned() - scanned, rewritten) << "edit " << i;
  }
}

// Chunks of a few bytes cut characters anywhere, also between lists and lists of lists.
TEST_F(TextIndexTest, SentencesAreFoundThroughListsWhereverCharactersAreCut) {
  Bytes text;
  for (int i = 0; text.size() < 200'000; ++i) text += "Nr " + std::to_string(i) + (i % 3 == 0 ? " 😀😀。" : i % 3 == 1 ? " ö…！？\r\n" : " 文. ");
  const auto spans = split_sentences(text);
  for (const std::string encoding : {"UTF-8", "UTF-16LE", "UTF-16BE"}) {
    SCOPED_TRACE(encoding);
    auto saved = [&](const Bytes& some) { return convert_text(some, "UTF-8", encoding.c_str()).value(); };
    const Bytes file = saved("\xEF\xBB\xBF" + text);
    ChunkRefs chunks;
    for (size_t at = 0; at < file.size(); at += chunks.back().size) {
      const size_t size = at == 0 ? 8 : 1 + chunks.size() % 11;
      chunks.push_back(store_.await(store_->stage(FileId{kFile}, file.substr(at, size))).value());
    }
    ASSERT_TRUE(store_.await(store_->commit(store_.change(kFile), chunks, /*append=*/false)));
    ASSERT_EQ(store_.await(store_->top_list(FileId{kFile}, head()))->level, 2u);
    const TextCounts counts = store_.await(index_->counts(FileId{kFile}, head())).value();
    EXPECT_EQ(counts.sentences, spans.size());
    EXPECT_EQ(counts.words, count_text(text).words);
    EXPECT_EQ(counts.characters, count_text(text).characters);
    for (size_t i = 0; i < spans.size(); i += 17) ASSERT_EQ(find(i).value().text, saved(text.substr(spans[i].offset, spans[i].size))) << i;
  }
}

// It remembers the lists, and few of the chunks under them.
TEST_F(TextIndexTest, WhatIsForgottenIsScannedBeforeASentenceIsLookedFor) {
  index_ = std::make_unique<TextIndex>(*env(), store_.operator->(), 80 << 10);
  const Bytes text = long_text(2 << 20);
  ChunkRefs chunks;
  for (size_t at = 0; at < text.size(); at += 2000) chunks.push_back(store_.await(store_->stage(FileId{kFile}, text.substr(at, 2000))).value());
  ASSERT_TRUE(store_.await(store_->commit(store_.change(kFile), chunks, /*append=*/false)));
  ASSERT_TRUE(store_.await(index_->counts(FileId{kFile}, head())));
  const uint64_t counted = index_->bytes_scanned();
  ASSERT_TRUE(store_.await(index_->prepare(FileId{kFile}, head(), 3000)));
  const uint64_t prepared = index_->bytes_scanned();
  EXPECT_GT(prepared, counted);
  ASSERT_TRUE(find(3000));
  EXPECT_EQ(index_->bytes_scanned(), prepared);
}

TEST_F(TextIndexTest, ThoseWhoWriteKeepNoVersionFromRetention) {
  store_->set_retention({.versions = 2});
  store_->set_trim_limits({.all = Lsn{UINT64_MAX}}, Lsn{UINT64_MAX});
  store_.upload(kFile, long_text(3 << 20), false, /*by_content=*/true);
  world_.run_for(std::chrono::minutes(5));
  ASSERT_EQ(write(9000, 0, "In front,"), "done");
  const Version written = head();
  for (int i = 0; i < 10; ++i) ASSERT_EQ(write(9000 + i, 0, "In front,"), "done");
  world_.run_for(std::chrono::minutes(1));
  EXPECT_EQ(store_.get(kFile, written), "NOT_FOUND");
}

TEST_F(TextIndexTest, AnyEditOfAnySizeIsWhatAStringWouldBe) {
  sim::SimRandom random(3);
  Bytes text = "Begin.";
  ASSERT_EQ(store_.put(kFile, text), "3.1");
  // Through every way a content is stored: inline, one chunk, many, pieces that grow and are cut again.
  for (int i = 0; i < 60; ++i) {
    const auto spans = split_sentences(text);
    const uint64_t ordinal = random.next() % (spans.size() + 1);
    Bytes content = long_text(i % 6 == 0 ? 40'000 + random.next() % 200'000 : random.next() % 300);
    while (!content.empty() && is_blank(content.back())) content.pop_back();
    content += ".";
    ASSERT_EQ(write(ordinal, 0, content), "done") << i;
    if (ordinal == spans.size()) {
      text += (text.empty() || is_blank(text.back()) ? "" : " ") + content;
    } else {
      // A sentence that stands right behind another one gets its blank.
      const uint64_t at = spans[ordinal].offset;
      text.insert(at, (at > 0 && !is_blank(text[at - 1]) ? " " : "") + content + " ");
    }
    expect_as(text);
    if (HasFatalFailure()) return;
  }
  EXPECT_GT(text.size(), 1u << 20);
}

TEST_F(TextIndexTest, OfALargePictureOnlyTheBeginningIsRead) {
  Bytes text;
  while (text.size() < (3 << 20)) text += "Sentence " + std::to_string(text.size()) + ". ";
  auto describe = [&](const Bytes& content) {
    store_.upload(kFile, content);
    return store_.await(index_->describe(FileId{kFile}, head(), content.size())).value();
  };
  const auto picture = describe(Bytes("\xFF\xD8\xFF\xE0\0", 5) + text);
  EXPECT_EQ(picture.style.name(), "a JPEG picture");
  EXPECT_EQ(picture.counts, TextCounts());
  EXPECT_TRUE(store_.await(index_->describe(FileId{kFile}, head(), text.size())));
  EXPECT_EQ(describe(Bytes("\xFF\xD8\xFF\xE0\0", 5) + text.substr(0, 200'000)).counts, TextCounts());
  EXPECT_LT(index_->bytes_scanned(), 10'000u);  // Each once.
  EXPECT_EQ(describe(text.substr(0, 50'000) + Bytes(1, '\0') + text).counts, TextCounts());
  EXPECT_EQ(describe(text).counts, count_text(text));
}

TEST_F(TextIndexTest, ItsMemoryIsBounded) {
  TextIndex small(*env(), store_.operator->(), 4096);
  for (uint64_t file = 1; file <= 200; ++file) {
    store_.put(file, "One. Two.");
    auto counts = store_.await(small.counts(FileId{file}, store_->info(FileId{file}, {})->version));
    ASSERT_TRUE(counts && counts->sentences == 2);
  }
  EXPECT_LE(small.bytes_held(), 4096u + 2048u);
}

}  // namespace
}  // namespace understudy
