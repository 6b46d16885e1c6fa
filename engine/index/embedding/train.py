#!/usr/bin/env python3
"""Trains the word vectors for questions and writes model.bin. README.md describes the method and the format.

Usage: train.py CACHE

CACHE is a folder for the downloaded packages.
"""

import pathlib
import struct
import sys

import numpy as np
from corpus import MAX_LETTERS, ROWS, Corpus
from scipy import sparse

DIMENSIONS = 256
EPOCHS = 2
BATCH = 512
# Pairs of one package that stay together in a batch. A question must tell the files of one project apart.
RUN = 128
# Share of the batches that compare a comment with its whole file instead of the code below it.
FILE_SHARE = 0.5
DROPOUT = 0.2
# Factor for cosines before the softmax.
SHARPNESS = 12
LEARNING_RATE = 0.025


def normalised(vectors):
    lengths = np.linalg.norm(vectors, axis=1, keepdims=True) + 1e-6
    return vectors / lengths, lengths


def batches(corpus, random):
    order = random.permutation(len(corpus.package_of))
    order = order[np.argsort(corpus.package_of[order], kind="stable")]
    runs = random.permutation(order[: len(order) // BATCH * BATCH].reshape(-1, RUN))
    return runs.reshape(-1, BATCH)


def gradient(counts, vectors, is_ignored):
    """Returns the gradient of the contrastive loss. The first half of `counts` asks for the second, row by row."""
    units, lengths = normalised(counts @ vectors)
    questions, answers = units[:BATCH], units[BATCH:]
    odds = np.exp(SHARPNESS * (questions @ answers.T))
    odds[is_ignored] = 0
    errors = odds / odds.sum(1, keepdims=True) + odds / odds.sum(0, keepdims=True)
    errors[np.diag_indices(BATCH)] -= 2
    of_units = np.vstack([errors @ answers, errors.T @ questions])
    of_sums = (of_units - units * (of_units * units).sum(1, keepdims=True)) / np.maximum(lengths, 0.05)
    return counts.T @ of_sums


def train(corpus):
    random = np.random.default_rng(0)
    # Random vectors that are longer for rare words already rank like TF-IDF.
    rarity = np.log(corpus.code.shape[0] / (1 + corpus.code.getnnz(0) + corpus.summaries.getnnz(0)))
    vectors = random.standard_normal((ROWS, DIMENSIONS)) * (rarity / rarity.mean())[:, None] / DIMENSIONS**0.5
    vectors = vectors.astype(np.float32)
    squares = np.full(ROWS, 1e-6, np.float32)
    for epoch in range(EPOCHS):
        for pairs in batches(corpus, random):
            files = corpus.file_of[pairs]
            if random.random() < FILE_SHARE:
                answers = corpus.files[files] - corpus.comments[pairs]
            else:
                answers = corpus.code[pairs]
            counts = sparse.vstack([corpus.summaries[pairs], answers], format="csr")
            counts.data = np.sqrt(counts.data) * (random.random(counts.nnz) > DROPOUT)
            counts.eliminate_zeros()
            rows = np.flatnonzero(counts.getnnz(0))
            is_same_file = (files[:, None] == files) & ~np.eye(BATCH, dtype=bool)
            step = gradient(counts[:, rows], vectors[rows], is_same_file)
            # Adagrad, with one rate for each word.
            squares[rows] += (step * step).mean(1)
            vectors[rows] -= (LEARNING_RATE / np.sqrt(squares[rows]))[:, None] * step
        print(f"epoch {epoch + 1} of {EPOCHS}", flush=True)
    return vectors


def key(word):
    return sum((ord(letter) & 31) << 5 * (MAX_LETTERS - 1 - at) for at, letter in enumerate(word))


def encode(vocabulary, vectors):
    # This step gives the least error for 16 levels of normally distributed numbers.
    steps = 0.335 * np.sqrt((vectors * vectors).mean(1, keepdims=True))
    levels = np.clip(np.floor(vectors / steps) + 8, 0, 15).astype(np.uint8)
    packed = levels[:, : DIMENSIONS // 2] | levels[:, DIMENSIONS // 2 :] << 4
    rows = (struct.pack("<f", step) + row.tobytes() for step, row in zip(steps[:, 0], packed))
    entries = (struct.pack("<QH", key(word), row) for word, row in sorted(vocabulary.items()))
    return b"".join([struct.pack("<I", len(vocabulary)), *entries, *rows])


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    cache = pathlib.Path(sys.argv[1]).resolve()
    cache.mkdir(parents=True, exist_ok=True)
    corpus = Corpus(cache)
    print(f"{len(corpus.file_of)} pairs, {corpus.files.shape[0]} files, {len(corpus.vocabulary)} words")
    pathlib.Path(__file__).with_name("model.bin").write_bytes(encode(corpus.vocabulary, train(corpus)))


if __name__ == "__main__":
    main()
