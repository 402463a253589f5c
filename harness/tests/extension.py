"""A small package with a C extension, in which the first bytes of an input select a bug."""

from __future__ import annotations

import os
import pathlib
import shutil

import pytest

SOURCE = r"""
#include <Python.h>
#include <stdlib.h>
#include <string.h>

static char *volatile kept;
static volatile int turns;

static void copy_name(const char *data, Py_ssize_t size) {
    char *name = kept = PyMem_Malloc(8);
    memcpy(name, data, size);
    PyMem_Free(name);
}

static void read_null(void) {
    kept = NULL;
    turns = *kept;
}

static void reserve_table(void) {
    kept = (char *)PyList_New(1L << 34);
}

static void fill_memory(void) {
    for (;;) memset(kept = malloc(1 << 24), 1, 1 << 24);
}

static void give_up(void) {
    abort();
}

static void reject_bytes(int size) {
    fprintf(stderr, "%d bytes", size);
    abort();
}

static void reject_digits(int size) {
    fprintf(stderr, "%d digits", size);
    abort();
}

static PyObject *parse(PyObject *self, PyObject *arguments) {
    const char *data;
    Py_ssize_t size;
    if (!PyArg_ParseTuple(arguments, "y#", &data, &size)) return NULL;
    volatile unsigned words[2] = {0};
    if (size >= 8) memcpy((void *)words, data, 8);
    if (words[0] == 0x4c4c554e) { /* NULL */
        turns++;
        if (words[1] == 0x45524548) read_null(); /* HERE */
    }
    if (size > 0 && data[0] == 'x') turns++;
    Py_RETURN_NONE;
}

static PyObject *run(PyObject *self, PyObject *arguments) {
    const char *data;
    Py_ssize_t size;
    if (!PyArg_ParseTuple(arguments, "y#", &data, &size)) return NULL;
    switch (size ? data[0] : 0) {
        case 'c': copy_name(data, size); break;
        case 'n': read_null(); break;
        case 't': reserve_table(); break;
        case 'm': Py_DECREF(PyBytes_FromStringAndSize(NULL, 100 << 20)); break;
        case 'f': fill_memory(); break;
        case 'a': give_up(); break;
        case 'b': reject_bytes(size); break;
        case 'd': reject_digits(size); break;
        case 'l': kept = malloc(20000); break;
        case 'h': for (;;) turns++;
    }
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {{"parse", parse, METH_VARARGS}, {"run", run, METH_VARARGS}, {0}};
static PyModuleDef module = {PyModuleDef_HEAD_INIT, "_records", NULL, -1, methods};
PyMODINIT_FUNC PyInit__records(void) { return PyModule_Create(&module); }
"""
SETUP = """
from setuptools import Extension, setup

flags = {"extra_compile_args": ["-O3"], "extra_link_args": ["-s", "-Wl,--strip-all,-z,now"]}
extension = Extension("records._records", ["records.c"], define_macros=MACROS, **flags)
setup(name="records", version="1.0", packages=["records"], ext_modules=[extension])
""".replace("MACROS", '[("PY_SSIZE_T_CLEAN", "1")]')


def require_clang() -> None:
    """Skip the test without clang, unless FUZZ_REQUIRE=all asks for a failure."""
    if shutil.which("clang") is None and os.environ.get("FUZZ_REQUIRE") != "all":
        pytest.skip("the program clang is missing")


def write_package(folder: pathlib.Path) -> pathlib.Path:
    """Write the package's sources, which need no download to build, and return their folder."""
    (folder / "records").mkdir(parents=True)
    (folder / "records" / "__init__.py").write_text("from records._records import *\n", "utf-8")
    (folder / "records.c").write_text(SOURCE, "utf-8")
    (folder / "setup.py").write_text(SETUP, "utf-8")
    return folder
