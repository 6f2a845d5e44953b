# Prints each failed test in the JUnit reports of nextest, pytest and Playwright, with the first line of its error.

BEGIN { RS = "<" }

function attribute(key) {
  if (!match($0, " " key "=\"[^\"]*")) return ""
  return substr($0, RSTART + length(key) + 3, RLENGTH - length(key) - 3)
}

function unescape(text) {
  gsub(/&quot;/, "\"", text)
  gsub(/&apos;/, "'", text)
  gsub(/&lt;/, "<", text)
  gsub(/&gt;/, ">", text)
  gsub(/&amp;/, "\\&", text)
  return text
}

/^testcase / { test = attribute("classname") " " attribute("name") }

/^(failure|error)[ >\/]/ {
  error = attribute("message")
  # A timeout or a signal has only a type.
  if (error == "") error = attribute("type")
  sub(/(&#10;|\n).*/, "", error)

  # A Rust panic has its location on one line, and its message on the next.
  if (match($0, /panicked at [^ \n]*:\n[^\n]*/)) {
    error = substr($0, RSTART, RLENGTH)
    sub(/\n/, " ", error)
  }

  print "FAILED " unescape(test) ": " substr(unescape(error), 1, 300)
  count++
}

END { if (count) print "Failed tests: " count }
