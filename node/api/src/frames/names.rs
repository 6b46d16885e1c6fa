//! Finds the function of a frame, by the name that it has in the source. A closure gets that of its enclosing function.
//!
//! `head` is the text before the frame's path, and `after` the text after its line number.

/// A method of the JVM or of .NET.
pub(super) struct Method {
    pub(super) package: String,
    /// The outermost class.
    pub(super) class: String,
    pub(super) function: Option<String>,
}

/// Returns a name unless the runtime has made it up, like `<module>` and `{closure}`.
pub(super) fn plain(name: &str) -> Option<String> {
    let is_name = name.starts_with(|c: char| c.is_alphabetic() || c == '_')
        && name.trim_end_matches(['?', '!']).chars().all(|c| c.is_alphanumeric() || c == '_');
    is_name.then(|| name.to_owned())
}

fn last_word(text: &str) -> &str {
    text.rsplit(char::is_whitespace).next().unwrap_or(text)
}

/// Reads `app//shop.Cart$Line.lambda$total$0`.
pub(super) fn of_jvm(head: &str) -> Option<Method> {
    let is_in_name = |c: char| c.is_alphanumeric() || "._$<>-".contains(c);
    let (class, method) = head.rsplit(|c| !is_in_name(c)).next()?.rsplit_once('.')?;
    let (package, class) = class.rsplit_once('.').unwrap_or(("", class));
    let mut words = method.split(['$', '-']);
    let function = match words.find(|word| !matches!(*word, "" | "lambda" | "anonfun" | "access")) {
        // Kotlin compiles a lambda to a class, which is named after the enclosing function.
        Some("invoke" | "invokeSuspend") if class.contains('$') => {
            class.split('$').skip(1).find(|word| word.starts_with(char::is_lowercase))
        }
        Some("new" | "static" | "null") => None,
        word => word,
    };
    Some(Method {
        package: package.trim_matches('.').to_owned(),
        class: plain(class.split('$').next()?)?,
        function: function.and_then(plain),
    })
}

/// Reads `Shop.Cart.Total[T]`, `Shop.Cart.<Total>d__4.MoveNext` and `Shop.Cart..ctor`.
pub(super) fn of_dotnet(name: &str) -> Option<Method> {
    let name = name.split('[').next()?;
    let (class, method) = match name.split_once('<') {
        Some((class, rest)) => {
            let mut names = rest.split('<').filter_map(|part| Some(part.split_once('>')?.0));
            (class, names.find(|name| !name.is_empty()).unwrap_or_default())
        }
        None => name.rsplit_once('.')?,
    };
    let class = class.trim_end_matches(['.', '+']);
    let (package, class) = class.rsplit_once('.').unwrap_or(("", class));
    let class = plain(class.split(['+', '`']).next()?)?;
    let property = ["get_", "set_"].iter().find_map(|prefix| method.strip_prefix(prefix));
    let function = match method.trim_start_matches('.') {
        "ctor" | "cctor" => Some(class.clone()),
        // Top-level statements.
        _ if name.contains("<Main>$") => None,
        method => plain(property.unwrap_or(method)),
    };
    Some(Method { package: package.to_owned(), class, function })
}

/// Reads `at Shop.Cart.Total(Int32 count) in `.
pub(super) fn of_dotnet_place(head: &str) -> Option<String> {
    let (call, _) = head.rsplit_once(") in ")?;
    of_dotnet(last_word(call.rsplit_once('(')?.0))?.function
}

/// Reads `example.com/shop.(*Cart).Total.func1(0xc000010000)` and `created by main.serve in goroutine 1`.
pub(super) fn of_go(head: &str) -> Option<String> {
    let name = match head.rsplit_once("created by ") {
        Some((_, rest)) => rest.split_whitespace().next()?,
        None => last_word(head.rsplit_once('(')?.0),
    };
    let name = name.replace("[...]", "");
    let is_closure = |part: &str| {
        let word = part.trim_end_matches(|c: char| c.is_ascii_digit());
        matches!(word, "" | "func" | "gowrap" | "deferwrap")
    };
    let function = name.split_once('.')?.1.rsplit('.').find(|part| !is_closure(part))?;
    plain(function.split('-').next()?).filter(|name| name != "init" && name != "glob")
}

/// Reads `4: <shop::Cart as Sum>::total::{{closure}}::h0123456789abcdef at `.
pub(super) fn of_rust(head: &str) -> Option<String> {
    let head = head.trim_end().strip_suffix("at")?;
    if head.ends_with("panicked ") {
        return None;
    }
    let name = head.split_whitespace().rfind(|word| word.contains("::"))?;
    let is_hash = |part: &str| {
        let digits = part.strip_prefix('h').unwrap_or_default();
        digits.len() == 16 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    };
    let function =
        name.rsplit("::").find(|part| !part.starts_with(['{', '<']) && !is_hash(part))?;
    plain(function.split('<').next()?)
}

/// Reads `at async Cart.total [as sum] (`.
pub(super) fn of_node(head: &str) -> Option<String> {
    let (call, drive) = head.rsplit_once(" (")?;
    if drive.contains(')') || !call.contains("at ") {
        return None;
    }
    let alias = call.strip_suffix(']').and_then(|call| call.rsplit_once(" [as "));
    plain(last_word(alias.map_or(call, |(name, _)| name)).rsplit(['.', '#']).next()?)
}

/// Reads `:in 'block in Shop::Cart#total'`.
pub(super) fn of_ruby(after: &str) -> Option<String> {
    let label = after.strip_prefix(":in ")?.strip_prefix(['`', '\''])?.split_once('\'')?.0;
    plain(last_word(label).rsplit(['#', '.']).next()?)
}

/// PHP prints each place with the function that it calls, so the next entry names the one around it:
/// `#0 cart.php(3): price() #1 index.php(9): Shop\Cart->total()`.
pub(super) fn of_php(after: &str) -> Option<String> {
    let entry = after.split('#').skip(1).find(|it| it.starts_with(|c: char| c.is_ascii_digit()))?;
    let (name, _) = entry.split_once(": ")?.1.split_once('(')?;
    let is_statement =
        |name: &str| matches!(name.trim_end_matches("_once"), "require" | "include" | "eval");
    plain(name.rsplit(['>', ':', '\\']).next()?).filter(|name| !is_statement(name))
}
