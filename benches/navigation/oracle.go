// Prints what go/types says of every name in the packages below the current folder, one line each:
// path, byte offset, length, definition or use, and the symbol. `cargo xtask bench navigation` reads it.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"log"
	"os"
	"os/exec"
	"path/filepath"
)

type listed struct {
	Dir, ImportPath string
	GoFiles         []string
	ImportMap       map[string]string
	DepOnly         bool
}

type importer func(string) (*types.Package, error)

func (find importer) Import(path string) (*types.Package, error) { return find(path) }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func symbol(files *token.FileSet, object types.Object) string {
	position := files.Position(object.Pos())
	prefix := ""
	if object.Pkg() != nil && object.Parent() != nil && object.Parent() != object.Pkg().Scope() {
		prefix = "local "
	}
	return fmt.Sprintf("%s%s:%d:%s", prefix, position.Filename, position.Offset, object.Name())
}

func main() {
	root, err := os.Getwd()
	check(err)
	list := exec.Command("go", "list", "-e", "-deps", "-json", "./...")
	list.Env, list.Stderr = append(os.Environ(), "CGO_ENABLED=0"), os.Stderr
	output, err := list.Output()
	check(err)
	out := bufio.NewWriter(os.Stdout)
	files := token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for decoder := json.NewDecoder(bytes.NewReader(output)); decoder.More(); {
		var p listed
		check(decoder.Decode(&p))
		if checked[p.ImportPath] != nil {
			continue
		}
		var trees []*ast.File
		for _, name := range p.GoFiles {
			tree, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			check(err)
			trees = append(trees, tree)
		}
		config := types.Config{
			IgnoreFuncBodies: p.DepOnly,
			Importer: importer(func(path string) (*types.Package, error) {
				if mapped, ok := p.ImportMap[path]; ok {
					path = mapped
				}
				if checked[path] == nil {
					return nil, fmt.Errorf("%s is not listed", path)
				}
				return checked[path], nil
			}),
		}
		info := types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
		checked[p.ImportPath], err = config.Check(p.ImportPath, files, trees, &info)
		check(err)
		for role, names := range map[string]map[*ast.Ident]types.Object{"definition": info.Defs, "use": info.Uses} {
			for name, object := range names {
				if object != nil && !p.DepOnly && name.Name != "_" {
					position := files.PositionFor(name.Pos(), false)
					path, err := filepath.Rel(root, position.Filename)
					check(err)
					fmt.Fprintf(out, "%s\t%d\t%d\t%s\t%s\n", path, position.Offset, len(name.Name), role, symbol(files, object))
				}
			}
		}
	}
	check(out.Flush())
}
