<?php
// Each bug runs when its name is the argument.
namespace Shop;

function holds(bool $condition) {
    if (!$condition) {
        throw new \LogicException("it does not hold");
    }
}

class Cart {
    function share(string $text) {
        if ($text === "head") {
            return intdiv(1, 0);
        }
        return strlen($text) % 0;
    }

    function width($text) {
        holds($text === "");
    }

    static function height($text) {
        holds($text === "");
    }
}

function fill() {
    return str_repeat("x", 1 << 30);
}

$bug = $argv[1];
if ($bug === "width") (new Cart)->width($bug);
if ($bug === "height") Cart::height($bug);
if ($bug === "fill") fill();
if ($bug === "head" || $bug === "tail") (new Cart)->share($bug);
try {
    (new Cart)->share($bug);
} catch (\Error $error) {
    if ($bug === "logged") error_log("request failed: $error");
    else throw new \RuntimeException("cannot share\nat all", 0, $error);
}
